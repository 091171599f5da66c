/* key_query: what a read asks of the server. Pure.
 *
 * A zeroed query is a plain GET. etcd knows only the first group of fields, and ignores the others
 * in silence. So whoever depends on one of those must check the response. */
#pragma once

#include "base/buf.h"

enum key_facts {
    KEY_FACTS_NONE,
    KEY_FACTS_MODE, /* what a copy of the key needs */
    KEY_FACTS_ALL,  /* also the time and the number of its writes */
};

struct key_query {
    bool needs_quorum, is_recursive, is_sorted;
    bool waits;          /* for a change */
    uint64_t wait_index; /* the first change that counts; 0: the next one */
    bool names_defaults; /* as etcdctl does, which also sends `sorted=false` or `waitIndex=0` */

    /* Which nodes. */
    bool has_hidden, has_depth;
    unsigned depth;
    uint64_t limit; /* of the entries of a directory, or of changes; 0: none */

    /* What of each node. */
    bool omits_values;
    bool has_sizes;        /* in place of the values */
    bool has_exact_values; /* in base64, where JSON would lose bytes */
    bool is_raw;           /* without JSON */
    enum key_facts facts;

    /* Which state. */
    struct span at; /* an index or a time; empty for the present */
    bool has_min_index, has_timeout;
    int64_t min_index;  /* as the user has typed it, so the server refuses a negative one */
    uint64_t timeout_s; /* of the server's wait for a majority or an index */
    uint64_t before;    /* in a key history, only changes before this index; 0: all */
};

/* Appends the parameters to `pairs`. */
void key_query_encode(const struct key_query *q, struct buf *pairs);
