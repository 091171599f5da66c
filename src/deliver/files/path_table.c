/* A tree of entries by relative path: see path_table.h. */
#include "deliver/files/path_table.h"

#include "base/key_path_order.h"
#include "base/mem.h"

/* Returns the position of the first entry that does not sort before `path`. */
static size_t seek(const struct path_table *table, struct span path)
{
    size_t low = 0, high = table->count;

    /* Most tables are filled in order. */
    if (high > 0 && key_path_order(table->entries[high - 1]->path, path) < 0)
        return high;
    while (low < high) {
        size_t middle = low + (high - low) / 2;

        if (key_path_order(table->entries[middle]->path, path) < 0)
            low = middle + 1;
        else
            high = middle;
    }
    return low;
}

static struct path_entry *entry_at(const struct path_table *table, size_t at, struct span path)
{
    return at < table->count && span_eq(table->entries[at]->path, path) ? table->entries[at] : NULL;
}

void *path_table_find(const struct path_table *table, struct span path)
{
    return entry_at(table, seek(table, path), path);
}

static struct span parent_path(struct span path)
{
    const char *slash = memrchr(path.ptr, '/', path.len);

    return span_make(path.ptr, slash != NULL ? (size_t)(slash - path.ptr) : 0);
}

/* A parent is the entry before its child, or one of that entry's own parents. */
static struct path_entry *find_parent(struct path_entry *previous, struct span path)
{
    while (previous != NULL && !span_eq(previous->path, path))
        previous = previous->parent;
    return previous;
}

void *path_table_add(struct path_table *table, struct span path, size_t entry_bytes)
{
    size_t at = seek(table, path);
    struct path_entry *entry = entry_at(table, at, path), *parent = NULL;

    if (entry != NULL)
        return entry;
    if (path.len > 0 && at > 0)
        parent = find_parent(table->entries[at - 1], parent_path(path));
    if (path.len > 0 && parent == NULL) {
        parent = path_table_add(table, parent_path(path), entry_bytes);
        at = seek(table, path);
    }
    entry = mem_zalloc(entry_bytes + path.len + 1);
    entry->path = span_make((char *)entry + entry_bytes, path.len);
    if (parent != NULL) {
        memcpy((char *)entry + entry_bytes, path.ptr, path.len);
        entry->parent = parent;
        entry->depth = parent->depth + 1;
        entry->next = table->entries[at - 1]->next;
        table->entries[at - 1]->next = entry;
    }
    table->entries = mem_grow(table->entries, table->count, sizeof(*table->entries));
    memmove(table->entries + at + 1, table->entries + at,
            (table->count++ - at) * sizeof(*table->entries));
    table->entries[at] = entry;
    return entry;
}

void path_table_fini(struct path_table *table)
{
    for (size_t i = 0; i < table->count; i++)
        mem_free(table->entries[i]);
    mem_free(table->entries);
    *table = (struct path_table){0};
}

void *path_table_top(const struct path_table *table)
{
    return table->count > 0 ? table->entries[0] : NULL;
}

void *path_entry_next(const void *entry)
{
    return ((const struct path_entry *)entry)->next;
}

void *path_entry_after(const void *entry)
{
    const struct path_entry *start = entry;
    struct path_entry *next = start->next;

    while (next != NULL && next->depth > start->depth)
        next = next->next;
    return next;
}

void *path_entry_child(const void *entry)
{
    struct path_entry *next = path_entry_next(entry);

    return next != NULL && next->parent == entry ? next : NULL;
}

void *path_entry_sibling(const void *entry)
{
    struct path_entry *next = path_entry_after(entry);

    return next != NULL && next->parent == path_entry_parent(entry) ? next : NULL;
}

void *path_entry_parent(const void *entry)
{
    return ((const struct path_entry *)entry)->parent;
}
