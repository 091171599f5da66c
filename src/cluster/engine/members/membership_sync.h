/* membership_sync: makes consensus' configuration follow the table of members. The leader makes one
 * change at a time: it removes who is not in the table any more, adds new members as standbys, and
 * makes voters of those that have caught up. It never removes itself, but hands over to a member
 * that will. Nothing of this is remembered, so the next leader goes on from what it sees. Engine
 * thread only. */
#pragma once

#include <stdbool.h>
#include <stdint.h>

struct engine_env;
struct known_members;

struct membership_sync {
    const struct engine_env *env;
    const struct known_members *members;
    uint64_t changes;  /* those of members that were looked at */
    bool wanted;       /* the configuration may differ from the table */
    uint64_t retry_ms; /* not before */
    uint64_t ask_ms;   /* this member is removed: when it asks the others next; 0: it is not */
    bool left;         /* MEMBERSHIP_LEAVE was returned */
    bool dismissed;    /* a peer says that this member was removed, and is believed */
    uint64_t doubted;  /* the last peer that said so, and was not believed */
};

/* There is another leader: looks again as soon as possible. */
void membership_sync_want(struct membership_sync *s);
/* Once a turn, before the log is flushed. */
void membership_sync_turn(struct membership_sync *s);

/* PEER says that this member was removed. While another member leads, only that leader is believed:
 * a peer that was started with --force-new-cluster must not end a majority that has gone on
 * without it. The peer repeats its word with each stream that it refuses. */
void membership_sync_hear_removal(struct membership_sync *s, uint64_t peer);

enum membership_exit {
    MEMBERSHIP_STAY,
    MEMBERSHIP_ASK,   /* removed, and nobody has said so: new streams to the others will tell */
    MEMBERSHIP_LEAVE, /* removed, and the others can do without this member's vote; once */
};
/* Once a turn, after the answers. */
enum membership_exit membership_sync_exit(struct membership_sync *s);
/* When a turn is due for it, monotonic ms; UINT64_MAX: not by time. */
uint64_t membership_sync_deadline_ms(const struct membership_sync *s);
