#include "cluster/consensus/log_cache.h"

#include "base/check.h"
#include "base/mem.h"

#define PAGE_ENTRIES 512u /* 20 KiB */
#define ROOM_MIN     8u

static struct cached_entry **page_of(const struct log_cache *l, uint64_t index)
{
    return &l->pages[index / PAGE_ENTRIES & (l->room - 1)];
}

static struct cached_entry *slot_of(const struct log_cache *l, uint64_t index)
{
    return &(*page_of(l, index))[index % PAGE_ENTRIES];
}

void log_cache_init(struct log_cache *l, uint64_t base, uint64_t base_term)
{
    *l = (struct log_cache){.kept = base, .base = base, .base_term = base_term, .last = base};
}

void log_cache_fini(struct log_cache *l)
{
    log_cache_truncate(l, l->base + 1);
    while (log_cache_reclaim(l, UINT32_MAX))
        ;
    mem_free(l->pages);
    *l = (struct log_cache){0};
}

void log_cache_reset(struct log_cache *l, uint64_t base, uint64_t base_term)
{
    log_cache_fini(l);
    log_cache_init(l, base, base_term);
}

/* A ring of twice the room. */
static void grow(struct log_cache *l)
{
    struct log_cache old = *l;
    l->room = old.room > 0 ? old.room * 2 : ROOM_MIN;
    l->pages = mem_zalloc(l->room * sizeof(*l->pages));
    for (uint64_t i = 0; i < old.room; i++) {
        uint64_t index = (old.kept + 1) / PAGE_ENTRIES * PAGE_ENTRIES + i * PAGE_ENTRIES;
        *page_of(l, index) = *page_of(&old, index);
    }
    mem_free(old.pages);
}

static void drop_page(struct log_cache *l, uint64_t index)
{
    mem_free(*page_of(l, index));
    *page_of(l, index) = NULL;
}

void log_cache_push(struct log_cache *l, const struct log_entry *e, uint64_t lsn)
{
    uint64_t index = l->last + 1;
    while (index / PAGE_ENTRIES - (l->kept + 1) / PAGE_ENTRIES >= l->room)
        grow(l);
    if (*page_of(l, index) == NULL)
        *page_of(l, index) = mem_alloc(PAGE_ENTRIES * sizeof(struct cached_entry));
    l->last = index;
    *slot_of(l, index) = (struct cached_entry){.entry = *e, .lsn = lsn, .bytes_before = l->bytes};
    l->bytes += log_entry_bytes(e->payload);
    blob_ref(e->payload);
}

void log_cache_truncate(struct log_cache *l, uint64_t index)
{
    CP_ASSERT(index > l->base);
    for (; l->last >= index; l->last--) {
        l->bytes = slot_of(l, l->last)->bytes_before;
        blob_unref(slot_of(l, l->last)->entry.payload);
        if (l->last % PAGE_ENTRIES == 0 || l->last == l->kept + 1)
            drop_page(l, l->last);
    }
}

void log_cache_trim(struct log_cache *l, uint64_t first)
{
    if (first <= l->base + 1)
        return;
    CP_ASSERT(first <= l->last + 1);
    l->base_term = slot_of(l, first - 1)->entry.term;
    l->base = first - 1;
}

bool log_cache_reclaim(struct log_cache *l, unsigned n)
{
    for (; n > 0 && l->kept < l->base; n--) {
        l->kept++;
        blob_unref(slot_of(l, l->kept)->entry.payload);
        if (l->kept % PAGE_ENTRIES == PAGE_ENTRIES - 1 || l->kept == l->last)
            drop_page(l, l->kept);
    }
    return l->kept < l->base;
}

const struct cached_entry *log_cache_get(const struct log_cache *l, uint64_t index)
{
    return index > l->base && index <= l->last ? slot_of(l, index) : NULL;
}

uint64_t log_cache_bytes_after(const struct log_cache *l, uint64_t index)
{
    const struct cached_entry *next = log_cache_get(l, (index > l->base ? index : l->base) + 1);
    return next != NULL ? l->bytes - next->bytes_before : 0;
}

uint64_t log_cache_term(const struct log_cache *l, uint64_t index)
{
    if (index == l->base)
        return l->base_term;
    const struct cached_entry *e = log_cache_get(l, index);
    return e == NULL ? 0 : e->entry.term;
}
