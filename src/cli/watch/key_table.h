/* A table of keys in the order of key_path_order, in which the keys below a directory are next to
 * each other. So finding them costs little, however many other keys there are. */
#pragma once

#include "base/span.h"

#include <stdint.h>

struct key_entry {
    struct span key; /* followed by a NUL */
    int64_t mark;
    char *news; /* NULL, or a text that is freed with the entry */
    char bytes[];
};

/* It begins zeroed. */
struct key_table {
    void *root; /* of tsearch */
    size_t count;
};

void key_table_fini(struct key_table *t);

/* Returns NULL if the table lacks `key`. */
struct key_entry *key_table_find(const struct key_table *t, struct span key);
/* Returns the entry of `key`. A new one has mark 0 and no news. */
struct key_entry *key_table_add(struct key_table *t, struct span key);
/* Frees `entry`. */
void key_table_remove(struct key_table *t, struct key_entry *entry);

/* Returns the entry after `last` that is at or below `dir`, or NULL if there is none. With NULL for
 * `last`, it returns the first. */
struct key_entry *key_table_next(const struct key_table *t, struct span dir,
                                 const struct key_entry *last);

/* The body must not remove `entry`. */
#define KEY_TABLE_FOREACH(entry, table, dir)                                                       \
    for (struct key_entry *entry = NULL; (entry = key_table_next(table, dir, entry)) != NULL;)
