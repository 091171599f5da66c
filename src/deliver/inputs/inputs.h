/* The keys that pull or run reads, at one index. Once filled, a `struct inputs` never changes and
 * borrows nothing, so it may go to another thread. */
#pragma once

#include "deliver/inputs/content.h"

#define INPUTS_CLUSTER_BYTES 33

struct input {
    struct span key;
    struct tree_node *content; /* NULL if the key is missing */
    uint64_t index;            /* of the last change at or below the key */
    /* Changes with each write, but not with a refresh. It is a CRC-32C over the nodes in order: the
     * key, a NUL, the value if it has a ttl and else its modifiedIndex, and a NUL. A directory has
     * neither. So a report shows nothing of permanent values. 0 if the key is missing. */
    uint32_t stamp;
};

struct inputs {
    struct input *items;
    size_t count;
    uint64_t index; /* that of the only input, if it exists; otherwise that of the read */
    char cluster[INPUTS_CLUSTER_BYTES]; /* its id; empty if unknown */
    struct text_store texts;
};

/* Call inputs_set for each of them. */
struct inputs *inputs_new(size_t count);
void inputs_free(struct inputs *inputs);
/* Copies `key` and its nodes to the position `at`. No nodes mean that the key is missing. Fails
 * with ERR_USAGE for a damaged name, and with ERR_MALFORMED unless the nodes are a sorted tree. */
int inputs_set(struct inputs *inputs, size_t at, struct span key, const struct tree_node *nodes,
               size_t count, struct err *e) CP_MUST_CHECK;
/* Adds copies of the inputs of `more` at the end. Does nothing if either is NULL. */
void inputs_append(struct inputs *inputs, const struct inputs *more);

/* As inputs_set, but first sorts `nodes` and adds the directories that they need. If a key is there
 * twice or lies below a value, it fails with the text `clash`. The nodes must be borrowed, because
 * `nodes` may be emptied. */
int inputs_assemble(struct inputs *inputs, size_t at, struct span key, struct tree *nodes,
                    const char *clash, struct err *e) CP_MUST_CHECK;

/* A hash of the content of those inputs whose `is_live` equals `live`. It is never 0, and the same
 * in every process. */
uint64_t inputs_hash(const struct inputs *inputs, const bool *is_live, bool live);
