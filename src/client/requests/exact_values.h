/* Gets the bytes of values that a response has lost, because JSON can hold only UTF-8. A read
 * avoids the loss with the parameter value64, unless the server is etcd. But an event is rendered
 * once for all clients, so its value must be read again, from the key or from the key history.
 *
 * If the bytes cannot be had, the node keeps `has_lost_bytes`, and nothing prints its value. */
#pragma once

#include "client/servers/reply.h"
#include "client/session/session.h"

/* As reply_event_matching for the response to a read, but it also fails if a value stays lost.
 * `out` then has all other values. */
int exact_values_take_read(struct session *s, const struct http_reply *reply,
                           struct key_filter filter, struct event_reply *out,
                           struct fail *f) CP_MUST_CHECK;
/* For a node of a read, which has shown the state at `index`. Returns an error with `f` set if
 * a value stays lost. */
int exact_values_of_read(struct session *s, struct key_node *node, uint64_t index,
                         struct fail *f) CP_MUST_CHECK;
/* For the event of a watch, as far as the session's output format shows its values. It fails only
 * for the new value, and warns of a lost old one. */
int exact_values_of_event(struct session *s, struct event_reply *e, struct fail *f) CP_MUST_CHECK;
/* The same, but it only warns, for a write that is done or a watch that must go on. `written` is
 * the value that this command has sent, or NULL. */
void exact_values_or_warn(struct session *s, struct event_reply *e, const struct span *written);
/* For all new and old values of the list. It warns of each that stays lost. Returns whether the
 * list had lost any. */
bool exact_values_of_list(struct session *s, struct event_array *list);
