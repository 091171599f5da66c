/* The operations that turn the tree of the server into that of the source. Both trees are in the
 * same order, so one pass over them finds all differences. No input or output. */
#pragma once

#include "client/common/fetch_tree.h"
#include "client/tree/tree_input.h"
#include "deliver/files/exclude.h"

#include <jansson.h>

struct push_counts {
    size_t written, deleted, unchanged; /* values, and empty directories */
};

/* The spans are borrowed from the two trees. */
struct push_change {
    enum { PUSH_CREATE, PUSH_UPDATE, PUSH_DELETE } kind;
    bool is_dir; /* an empty one */
    struct span key, before, after;
};

struct push_plan {
    json_t *transaction; /* the body for /v2/txn; NULL if nothing differs */
    struct push_counts counts;
    struct push_change *changes; /* what `written` and `deleted` count, in the order of the keys */
    size_t changes_count;
    struct buf warnings; /* lines */
    struct buf error;
    struct buf advice; /* a line that follows the error, or empty */
};

struct push_rules {
    bool deletes; /* --delete */
    bool is_dry_run;
    bool key_ends_in_slash; /* as the user has typed it */
    const char *path;       /* of the source; "-" for standard input; may be NULL */
    struct exclude exclude;
    struct span message; /* may be empty */
};

/* `present` is empty if the key is missing. Returns false, with the error set, if the push is
 * impossible. Finish the plan in any case. */
bool push_plan_make(struct push_plan *plan, const struct tree_input *wanted,
                    const struct fetched_tree *present,
                    const struct push_rules *rules) CP_MUST_CHECK;
void push_plan_fini(struct push_plan *plan);

/* The key that `wanted` is pushed to. */
struct span push_key(const struct tree_input *wanted);
/* Sets the field `name` of `object`; or `name`64, in base64, if `text` is binary. */
void push_set_text(json_t *object, const char *name, struct span text);
