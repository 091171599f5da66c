/* A key or directory as a server describes it, and the client's only reader of that JSON. Pure.
 *
 * Every response has its nodes read here. listing.h yields those of a large one in turn, without
 * holding them. event_reply.h holds those of a read, a write, a watch, a transaction or the key
 * history. So a new field needs only a place in the struct, and a row in `fields` of key_node.c.
 *
 * JSON can hold only UTF-8, so a server writes \ufffd for each other byte. copse can add the exact
 * bytes as value64: in place of the value in a read, after it in the key history, and beside the
 * node in a transaction and in the state of a watch. In each case they become the node's `value`.
 * Events and etcd never have them, and such a node `has_lost_bytes`. */
#pragma once

#include "base/json/gojson_cursor.h"
#include "client/tree/path_pattern.h"

/* A held node may have so many levels, including its own. A listing has no such limit. */
#define KEY_NODE_LEVELS_MAX 1024
#define KEY_NODE_FIELDS_MAX 24

/* A field that the response lacks, or has with another type, is empty or 0. */
struct key_node {
    struct span key; /* empty for the root */
    struct span value;
    struct span expiration, modified_time; /* in RFC 3339 */
    struct span mode;                      /* as in key_mode_name */
    struct span action; /* only in an operation of a trial, which has the fields of a node */
    uint64_t created, modified, version;
    uint64_t count; /* the keys in a directory at which `depth` has ended the listing */
    int64_t ttl_s;  /* what is left, by the server's clock */
    bool is_dir, is_leased;

    bool has_value;      /* a deletion and a listing with `keys` have none */
    bool has_value64;    /* that is where `value` comes from */
    bool has_lost_bytes; /* `value` is not the stored one. exact_values.h may be able to get that */
    bool has_lost_name;  /* `key` is not the stored one */
    bool has_list;       /* it has the field "nodes" */
    bool has_children;   /* that list is not empty */
    bool is_filtered;    /* it does not match the reader's filter */

    /* Only in a held node, which owns its children and its texts. Each text is followed by a NUL.
     */
    struct key_node *nodes, *next; /* its first child, and its next sibling */
    char *texts;
};

/* Returns a held node with the fields of `node`, but without children or siblings. */
struct key_node *key_node_copy(const struct key_node *node);
/* Gives a held node its exact value. This moves all its texts. */
void key_node_set_value(struct key_node *node, struct span bytes);
/* Frees a held node with its children and later siblings. It may be NULL. */
void key_node_free(struct key_node *node);

/* Whether the value is unfit to be shown as text: it has a NUL or U+FFFD, or is not UTF-8. */
bool key_node_is_binary(const struct key_node *node);

/* ---- reading, for listing.c, event_reply.c and reply.c ---- */

/* The option --match. Without patterns, every key matches. */
struct key_filter {
    struct path_patterns patterns;
    size_t top_bytes; /* of each key, which name the listed directory. That itself never matches */
};

/* Set the cursor and the options, and zero the rest. */
struct key_node_reader {
    struct gojson_cursor json;
    struct key_filter filter;
    bool accepts_replacements; /* take a value with \ufffd for exact, as etcdctl does */
    bool is_too_deep;          /* that is why the cursor has stopped */
    struct buf texts[KEY_NODE_FIELDS_MAX], bytes; /* of the last node, if they needed decoding */
};

void key_node_reader_fini(struct key_node_reader *r);

/* Reads the object at the cursor up to its first child, or else to its end. Servers write only the
 * indexes of a directory after its children. The texts are valid until the next node is read. */
void key_node_read_head(struct key_node_reader *r, struct key_node *out);
/* Goes on after the last child. Returns true if it has stopped at the children of another list. */
bool key_node_read_tail(struct key_node_reader *r, struct key_node *node);
/* Passes the next value, and returns it as a held node, or NULL if it is no object. Of the nodes
 * below, it keeps those that match the filter, and the directories that lead to them. */
struct key_node *key_node_read_held(struct key_node_reader *r);
/* The same for the rest of an array that the cursor has entered. Returns the first of its nodes. */
struct key_node *key_node_read_siblings(struct key_node_reader *r);
