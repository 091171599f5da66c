/* render_node: the one writer of a node's JSON. Events, listings, watches, transactions, the key
 * history and the plan of a rollback differ only in their `struct render_shape`.
 *
 * v2 has these members, in this order: key, value or dir, expiration, ttl, nodes, modifiedIndex,
 * createdIndex. */
#pragma once

#include "base/buf.h"
#include "data/store/store.h"

/* What `ttl` and `expiration` are computed from. Nodes hold their expiry in the cluster's time. */
struct render_time {
    int64_t now_ns;         /* the cluster's time */
    int64_t wall_offset_ns; /* wall clock minus the cluster's time */
};

/* How a value appears. The last two differ from VALUE_TEXT only if it is not UTF-8. */
enum render_value {
    VALUE_NONE,
    VALUE_TEXT,  /* as in v2, where JSON damages such bytes */
    VALUE_EXACT, /* value64 in place of value */
    VALUE_BOTH,  /* value64 too */
};

/* What a file shows beyond v2: its mode, or also its version and time. */
enum render_facts { FACTS_NONE, FACTS_MODE, FACTS_ALL };

/* Clients have seen the order of each response's members, so those orders stay. */
struct render_shape {
    uint8_t value;       /* enum render_value */
    uint8_t facts;       /* enum render_facts */
    bool marks_leases;   /* with `leased` */
    bool has_facts_last; /* after the indexes, as in the GET of one key */
    bool is_planned;     /* it is not written yet, so it has a ttl but no expiration */
};

/* The `ttl` of a node: the seconds that are left, rounded up, or negative after its deadline. */
int64_t render_ttl_s(int64_t expires_ns, struct render_time time);

/* An empty KEY or "/" is the root, which shows none. An index of 0 is left out. */
void render_node(struct buf *b, struct span key, const struct node_view *n,
                 struct render_shape shape, struct render_time time);
/* The same in two parts, for a caller that adds the children or their number between them. */
void render_node_open(struct buf *b, struct span key, const struct node_view *n,
                      struct render_shape shape, struct render_time time);
void render_node_close(struct buf *b, const struct node_view *n, struct render_shape shape);

/* These add members to an object that is open, each after a comma. */

/* For a node with a TTL whose value the caller has written in parts. */
void render_node_expiry(struct buf *b, const struct node_view *n, struct render_time time);
void render_value64(struct buf *b, struct span value);
