#include "cli/watch/key_table.h"

#include "base/mem.h"
#include "client/tree/key_path.h"

#include <search.h>
#include <string.h>

/* A search for the first entry that is not before `key`. */
struct bound {
    struct span key;
    const struct key_entry *skipped; /* the entry of `key` itself, if that does not count */
    const struct key_entry **found;
};

static int compare_entries(const void *a, const void *b)
{
    return key_path_order(((const struct key_entry *)a)->key, ((const struct key_entry *)b)->key);
}

/* tfind knows no ranges. But a search that never matches goes down to a leaf, and the last entry at
 * which it turns left is the one that is wanted. */
static int compare_with_bound(const void *bound, const void *entry)
{
    const struct bound *b = bound;
    const struct key_entry *e = entry;

    if (e == b->skipped || key_path_order(b->key, e->key) > 0)
        return 1;
    *b->found = e;
    return -1;
}

static void free_entry(void *entry)
{
    mem_free(((struct key_entry *)entry)->news);
    mem_free(entry);
}

void key_table_fini(struct key_table *t)
{
    tdestroy(t->root, free_entry);
    *t = (struct key_table){0};
}

struct key_entry *key_table_find(const struct key_table *t, struct span key)
{
    struct key_entry **place = tfind(&(struct key_entry){.key = key}, &t->root, compare_entries);

    return place != NULL ? *place : NULL;
}

struct key_entry *key_table_add(struct key_table *t, struct span key)
{
    struct key_entry *entry = mem_zalloc(sizeof(*entry) + key.len + 1);

    memcpy(entry->bytes, key.ptr, key.len);
    entry->key = span_make(entry->bytes, key.len);

    struct key_entry **place = mem_require(tsearch(entry, &t->root, compare_entries));

    if (*place == entry)
        t->count++;
    else
        mem_free(entry);
    return *place;
}

void key_table_remove(struct key_table *t, struct key_entry *entry)
{
    tdelete(entry, &t->root, compare_entries);
    t->count--;
    free_entry(entry);
}

struct key_entry *key_table_next(const struct key_table *t, struct span dir,
                                 const struct key_entry *last)
{
    const struct key_entry *next = NULL;
    const struct bound bound = {last != NULL ? last->key : dir, last, &next};

    (void)tfind(&bound, &t->root, compare_with_bound);
    if (next == NULL || !key_path_is_within(next->key, dir))
        return NULL;
    return (struct key_entry *)(uintptr_t)next;
}
