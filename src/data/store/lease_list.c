#include "data/store/lease_list.h"

#include "base/mem.h"

#include <stdlib.h>

/* Before the key and the bound keys of each lease. */
struct head {
    uint64_t created, end_ns;
    uint32_t ttl_s, key_len;
    uint64_t bound_len;
};

void lease_list_take(struct lease_list *out, const struct lease_table *t)
{
    *out = (struct lease_list){.n = t->n};
    buf_reserve(&out->bytes, t->bytes);
    for (uint32_t i = 0; i < t->n; i++) {
        const struct lease *l = t->heap[i];
        struct head h = {l->created, l->end_ns, l->ttl_s, l->key_len, l->bound.len};
        buf_add(&out->bytes, &h, sizeof h);
        buf_span(&out->bytes, lease_key(l));
        buf_span(&out->bytes, buf_as_span(&l->bound));
    }
}

void lease_list_fini(struct lease_list *l)
{
    buf_fini(&l->bytes);
    mem_free(l->at);
    *l = (struct lease_list){0};
}

static struct head head_at(const struct lease_list *l, size_t at)
{
    struct head h;
    memcpy(&h, l->bytes.ptr + at, sizeof h);
    return h;
}

static int by_created(const void *a, const void *b, void *list)
{
    uint64_t x = head_at(list, *(const size_t *)a).created;
    uint64_t y = head_at(list, *(const size_t *)b).created;

    return (x > y) - (x < y);
}

void lease_list_sort(struct lease_list *l)
{
    size_t at = 0;

    l->at = mem_realloc(l->at, l->n * sizeof *l->at);
    for (uint32_t i = 0; i < l->n; i++) {
        struct head h = head_at(l, at);

        l->at[i] = at;
        at += sizeof h + h.key_len + h.bound_len;
    }
    qsort_r(l->at, l->n, sizeof *l->at, by_created, l);
}

struct lease_view lease_list_get(const struct lease_list *l, uint32_t i)
{
    struct head h = head_at(l, l->at[i]);
    const char *key = l->bytes.ptr + l->at[i] + sizeof h;
    return (struct lease_view){.key = span_make(key, h.key_len),
                               .created = h.created,
                               .end_ns = h.end_ns,
                               .ttl_s = h.ttl_s,
                               .bound = span_make(key + h.key_len, h.bound_len)};
}
