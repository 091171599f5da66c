/* snapshot_sender: the thread that sends snapshots, each in a POST of its own, read from its file
 * piece by piece. */
#pragma once

#include "base/err.h"
#include "server/peer/peer_link.h"

struct snapshot_sender;

/* CONF stays until snapshot_sender_stop. */
int snapshot_sender_start(struct snapshot_sender **out, const struct peer_conf *conf,
                          struct err *e) CP_MUST_CHECK;
/* Breaks off what is on its way; frees. NULL is fine. */
void snapshot_sender_stop(struct snapshot_sender *u);
/* Any thread, with link->uploading set, which is cleared at the end. Takes F, refers to the link.
 */
void snapshot_sender_begin(struct snapshot_sender *u, struct peer_link *l, struct frame *f);
