/* past_keep: records the changes below the rules of past.h, and keeps each rule within its size.
 * For the writer. Every change of a store with rules stands between begin and end; together they
 * are one transaction, and nothing is published before its end. */
#pragma once

#include "data/store/history/past.h"

/* The log entry that is being applied. */
struct past_entry {
    int64_t stamp_ns, wall_ns;
    struct span user; /* borrowed until the end; may be empty */
    bool memory_full; /* each rule drops at least as much as it adds */
};

struct past_keeper {
    struct past_entry entry;
    struct span message;
    uint64_t first_index;
    unsigned from_rule, to_rule; /* the range of rules that have new changes */
    int64_t next_trim_ns;        /* may be early, never late */
    struct buf scratch;
};

void past_keep_begin(struct store *s, const struct past_entry *entry);
/* Call it before the first change. MESSAGE is borrowed until the end. */
void past_keep_message(struct store *s, struct span message);
/* Returns a rule that has lost all its changes because the new ones alone were too large, or NULL.
 */
const struct past_rule *past_keep_end(struct store *s);

/* For apply.c. R has written N in the place of OLD. If that is NULL, the first TOP_LEN bytes of the
 * path name the topmost node that is new. */
void past_keep_put(struct store *s, const struct store_result *r, const struct node *n,
                   const struct node *old, size_t top_len);
/* For apply.c. R is about to remove its path. */
void past_keep_removal(struct store *s, const struct store_result *r);

/* The size of the change that would remove PATH, without a user; 0 if nothing is there. */
uint64_t past_keep_removal_size(const struct store *s, struct span path);
