/* The stream of a watch that lasts: all changes come over one connection. */
#pragma once

#include "cli/watch/watch.h"

struct event_reply lasting_watch_gap_event(const struct waiter *w, const char *action,
                                           uint64_t index);
int lasting_watch_open(struct session *s, struct waiter *w, struct fail *f) CP_MUST_CHECK;
int lasting_watch_read(struct session *s, struct waiter *w, struct event_reply *out, bool *too_old,
                       struct fail *f) CP_MUST_CHECK;
