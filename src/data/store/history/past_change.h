/* past_change: one kept change, in one immutable block of memory:
 *
 *   [head | path | user | message | the node written, if any | the nodes replaced or removed]
 *
 * The nodes are copies in the usual layout, so a reader can link them into a tree. A copied
 * directory is empty; what was removed with it follows in path order. */
#pragma once

#include "base/buf.h"
#include "data/store/history/past_kind.h"
#include "data/store/pool.h"
#include "data/store/read.h"

struct node_spec; /* see node.h */

/* What each node counts towards the size of a change, beside its name and value. It decides what
 * members drop, so it can never change. */
#define PAST_NODE_BYTES 128

struct past_change {
    struct pool_block block;
    uint64_t size;             /* counts towards the limit of its rule */
    int64_t stamp_ns, wall_ns; /* the cluster's time, and the time that is shown */
    uint64_t index;
    uint64_t txn_first, txn_last; /* the indexes that its log entry took */
    uint32_t path_len;
    uint32_t top_len; /* of the path of the topmost directory that it created, else path_len */
    uint16_t user_len;
    uint16_t message_len; /* only the first change of a transaction in each rule has the message */
    uint8_t action;       /* enum v2_action */
    uint8_t kind;         /* enum past_kind */
    char text[];
};

static inline struct span past_change_path(const struct past_change *c)
{
    return span_make(c->text, c->path_len);
}

/* Nothing outside this path has changed. */
static inline struct span past_change_top(const struct past_change *c)
{
    return span_make(c->text, c->top_len);
}

static inline struct span past_change_user(const struct past_change *c)
{
    return span_make(c->text + c->path_len, c->user_len);
}

static inline struct span past_change_message(const struct past_change *c)
{
    return span_make(c->text + c->path_len + c->user_len, c->message_len);
}

static inline bool past_change_removes(const struct past_change *c)
{
    return v2_action_removes((enum v2_action)c->action);
}

/* The node at its path after the change, and before it. NULL: there was none. The written one
 * is tied if it was below a temporary directory. */
const struct node *past_change_written(const struct past_change *c);
const struct node *past_change_replaced(const struct past_change *c);

/* Walks the nodes that a change replaced or removed. Starts zeroed; free `path` at the end. */
struct past_copies {
    const char *at, *end;
    struct buf path; /* of the node returned last */
};

void past_copies_begin(struct past_copies *w, const struct past_change *c);
/* NULL at the end. */
const struct node *past_copies_next(struct past_copies *w);

/* What N and all below it count towards the size of a change. NULL is fine. */
uint64_t past_change_tree_size(const struct node *n);
/* The same for a node that is written at PATH. */
uint64_t past_change_written_size(struct span path, size_t value_len);

/* Builds a change in B, which is empty at first and at the end. Of HEAD it ignores the block, the
 * size, and the lengths of the texts. */
void past_change_begin(struct buf *b, const struct past_change *head, struct span path,
                       struct span user, struct span message);
/* Appends a node whose path has PATH_LEN bytes. */
void past_change_add(struct buf *b, size_t path_len, const struct node_spec *spec);
struct past_change *past_change_finish(struct buf *b, struct pool *pool);
