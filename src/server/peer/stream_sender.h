/* stream_sender: the thread that keeps a stream open to every peer, and feeds it. */
#pragma once

#include "base/err.h"
#include "server/peer/peer_link.h"

struct stream_sender;

struct stream_sender_conf {
    const struct peer_conf *by; /* stays until stream_sender_stop */
    /* Sender's thread: a peer says that this member was removed. */
    void (*removed)(void *ctx, uint64_t by);
    /* Sender's thread: nobody listens any more at any URL of ID. */
    void (*lost)(void *ctx, uint64_t id);
    void *ctx;
};

int stream_sender_start(struct stream_sender **out, const struct stream_sender_conf *conf,
                        struct err *e) CP_MUST_CHECK;
/* Sends what waits, shortly; frees. NULL is fine. */
void stream_sender_stop(struct stream_sender *n);

/* Any thread. A stream of ID to us has ended: is ID still there? */
void stream_sender_probe(struct stream_sender *n, uint64_t id);
/* Any thread. A stream of ID to us has begun: ID is there, and need not wait for our next try. */
void stream_sender_call_back(struct stream_sender *n, uint64_t id);
/* Engine thread. See `introduce` in struct wire. */
void stream_sender_introduce(struct stream_sender *n, const struct wire_peer *self, uint64_t index);
/* Engine thread. Takes a reference to the link, and gives it back after stream_sender_drop. A
 * link replaces any other to the same peer, which must then not be dropped. */
void stream_sender_add(struct stream_sender *n, struct peer_link *l);
void stream_sender_drop(struct stream_sender *n, struct peer_link *l);
/* False: too much waits already. Takes F. */
bool stream_sender_send(struct stream_sender *n, struct peer_link *l, struct frame **f);
