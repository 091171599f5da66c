/* peer_messages: what consensus says to the other members, and hears from them; and how much of
 * what they send may wait for the engine. Engine thread, unless said. */
#pragma once

#include "cluster/engine/members/peer_stats.h"
#include "cluster/wire/frame.h"

struct engine_env;
struct lineage_guard;

struct peer_messages {
    const struct engine_env *env;
    struct lineage_guard *guard;
    uint64_t votes_ms;           /* not before this does this member vote */
    atomic_size_t waiting_bytes; /* any thread: of frames in the mailbox, as they came */
    struct peer_stats stats;
};

/* Consensus has a message for a member; takes it. */
void peer_messages_send(struct peer_messages *p, struct peer_message *m);
/* A FRAME_MESSAGE has come. PAUSED: its new entries are left for the leader to send again. */
void peer_messages_receive(struct peer_messages *p, struct frame *f, bool paused);

/* Any thread: leaves F to the engine, which has to be rung for; takes it. When too much waits,
 * writes that it forwards are refused, and all else is dropped. */
void peer_messages_leave(struct peer_messages *p, struct frame *f);
/* F was taken out of the mailbox. */
void peer_messages_taken(struct peer_messages *p, const struct frame *f);
/* After a restart: this member does not vote for one election timeout. */
void peer_messages_delay_votes(struct peer_messages *p);
