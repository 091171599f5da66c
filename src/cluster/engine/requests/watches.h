/* watches: those that begin and end. One that begins looks at the newest block of the history in
 * that turn, so that nothing is lost between the past, which its owner reads, and the present. That
 * takes time, so there are LIMIT_WATCHES_A_TURN at most; the others wait. Engine thread only. */
#pragma once

#include "cluster/engine/common/mail_queue.h"
#include "data/watch/hub.h"

struct store;

/* What a watch that begins now is told. */
struct watch_begin {
    uint64_t etcd_index, raft_index, raft_term;
    struct store *store;
    bool is_outage;  /* see checkup.h: only a watch with `outlasts_outage` is accepted */
    bool loading;    /* there is no tree: it is refused */
    bool last_turn;  /* nobody may wait for the next one */
};

/* WAITING holds MAIL_WATCH and MAIL_UNWATCH; what has to wait for the next turn stays in it.
 * Call after the publish. Returns how many watches have begun. */
unsigned watches_serve(struct mail_queue *waiting, struct hub *hub, const struct watch_begin *now);
/* Ends all, because this member cannot tell them of changes. */
void watches_end(struct hub *hub);
/* Ends all but those that outlast an outage. */
void watches_end_for_outage(struct hub *hub);
/* Ends S: events that it should have seen are lost. */
void watches_lose(struct subscription *s);
