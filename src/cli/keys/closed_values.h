/* Keeps the value of a closed key out of what a write prints in passing, because that goes to logs.
 * Its size takes its place, unless the command has --show-closed or runs as etcdctl. */
#pragma once

#include "client/session/opts.h"
#include "client/session/session.h"
#include "client/tree/event_reply.h"

#define CLOSED_VALUES_OPTION                                                                       \
    {.name = "show-closed",                                                                        \
     .kind = OPT_BOOL,                                                                             \
     .text = "show the old value also if the key is closed to others"}

/* For the event of a removal. JSON stays as it is. */
void closed_values_hide_removed(const struct session *s, const struct opts *o,
                                struct event_reply *removal);
/* Rewrites `f` if it says that `key` does not have the value `asked`. That costs one read. */
void closed_values_hide_compared(struct session *s, const struct opts *o, const char *key,
                                 struct span asked, struct fail *f);
