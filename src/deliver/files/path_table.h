/* A tree of entries by relative path, in the order of key_path_order. The top has the empty path,
 * and each entry has its parent in the table. Entries never move. Pure. */
#pragma once

#include "base/span.h"

/* The first member of each entry. */
struct path_entry {
    struct span path; /* followed by a NUL */
    size_t depth;
    struct path_entry *parent, *next;
};

/* A zeroed table is empty. */
struct path_table {
    struct path_entry **entries;
    size_t count;
};

/* Returns the entry, or NULL. */
void *path_table_find(const struct path_table *table, struct span path);
/* Returns the entry. A new one has `entry_bytes` and is zeroed, and so are its missing parents. */
void *path_table_add(struct path_table *table, struct span path, size_t entry_bytes);
/* Leaves it zeroed. */
void path_table_fini(struct path_table *table);

/* These walk the table, and return NULL at the end. */
void *path_table_top(const struct path_table *table);
void *path_entry_next(const void *entry);
void *path_entry_after(const void *entry); /* the next one that is not below `entry` */
void *path_entry_child(const void *entry);
void *path_entry_sibling(const void *entry);
void *path_entry_parent(const void *entry);
