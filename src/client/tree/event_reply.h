/* An event of the key API with its nodes: the response to a read or a write, a line of a watch, a
 * result of a transaction, or a change in the key history. Pure. */
#pragma once

#include "client/tree/key_node.h"

/* What the key history adds to an event. */
struct event_history {
    struct buf time, user, message;
    uint64_t txn, last; /* the first index of its transaction, and the last if that is later */
    uint64_t count;     /* the keys that went with a deleted directory */
    bool has_count;
    struct buf reason; /* why the change is no longer known; usually empty */
};

/* It owns its nodes and texts. A zeroed one needs no event_reply_fini. */
struct event_reply {
    const char *action;                /* a constant, or in `action_text` */
    struct key_node *node, *prev_node; /* NULL if it has none */
    uint64_t index;                    /* X-Etcd-Index; 0 when absent */
    uint64_t line_index;               /* of a line of a watch that has no node, such as `sync` */
    bool is_error;                     /* it has an errorCode, so it is no event after all */
    bool was_closed;                   /* as in its http_reply */
    struct event_history history;
    struct buf action_text;
};

/* Reads the object at the cursor. Returns false, with `out` zeroed, if there is none, or if the
 * cursor has stopped. */
bool event_reply_read(struct key_node_reader *r, struct event_reply *out);
void event_reply_set_action(struct event_reply *e, struct span action);
/* Whether the event removes its key or directory. */
bool event_reply_removes(const struct event_reply *e);
/* Leaves it zeroed. */
void event_reply_fini(struct event_reply *e);

/* It begins zeroed. Each of its events has a node. */
struct event_array {
    struct event_reply *items;
    size_t count;
};

/* Appends the events in the member `name` of the object at the cursor, if it has that member.
 * Returns false if one of them lacks a node, or if the cursor has stopped. */
bool event_array_read(struct key_node_reader *r, const char *name, struct event_array *list);
/* Takes `event` over, and puts it before the one at position `at`. */
void event_array_insert(struct event_array *list, size_t at, struct event_reply event);
/* Removes all but the first `count` events. */
void event_array_truncate(struct event_array *list, size_t count);
/* Leaves it zeroed. */
void event_array_fini(struct event_array *list);
