#include "data/store/lease_table.h"

#include "base/check.h"
#include "base/hash.h"
#include "base/mem.h"

#define FIRST_ROOM 16

/* ---- the heap ---- */

static bool ends_before(const struct lease *a, const struct lease *b)
{
    return a->end_ns != b->end_ns ? a->end_ns < b->end_ns : a->created < b->created;
}

static void place(struct lease_table *t, uint32_t at, struct lease *l)
{
    t->heap[at] = l;
    l->at = at;
}

/* Moves L, whose place AT may be wrong, to where it belongs. */
static void settle(struct lease_table *t, uint32_t at, struct lease *l)
{
    while (at > 0 && ends_before(l, t->heap[(at - 1) / 2])) {
        place(t, at, t->heap[(at - 1) / 2]);
        at = (at - 1) / 2;
    }
    for (uint32_t child; (child = 2 * at + 1) < t->n; at = child) {
        if (child + 1 < t->n && ends_before(t->heap[child + 1], t->heap[child]))
            child++;
        if (!ends_before(t->heap[child], l))
            break;
        place(t, at, t->heap[child]);
    }
    place(t, at, l);
}

/* ---- the buckets ---- */

static struct lease **bucket(const struct lease_table *t, struct span key)
{
    return &t->buckets[hash_bytes(key) & (t->room - 1)];
}

static void grow(struct lease_table *t)
{
    t->room = t->room > 0 ? 2 * t->room : FIRST_ROOM;
    t->heap = mem_realloc(t->heap, t->room * sizeof(struct lease *));
    mem_free(t->buckets);
    t->buckets = mem_zalloc(t->room * sizeof(struct lease *));
    for (uint32_t i = 0; i < t->n; i++) {
        struct lease **head = bucket(t, lease_key(t->heap[i]));
        t->heap[i]->next = *head;
        *head = t->heap[i];
    }
}

struct lease *lease_table_find(const struct lease_table *t, struct span key)
{
    if (t->n == 0)
        return NULL;
    struct lease *l = *bucket(t, key);
    while (l != NULL && !span_eq(lease_key(l), key))
        l = l->next;
    return l;
}

/* ---- leases ---- */

static int highest_bit(uint32_t ttl_s)
{
    return 31 - __builtin_clz(ttl_s | 1);
}

uint32_t lease_table_shortest_ttl_s(const struct lease_table *t)
{
    for (unsigned bit = 0; t->n > 0 && bit < CP_COUNT(t->by_ttl); bit++)
        if (t->by_ttl[bit] > 0)
            return UINT32_C(1) << bit;
    return 0;
}

static void lease_free(struct lease_table *t, struct lease *l)
{
    t->by_ttl[highest_bit(l->ttl_s)]--;
    t->bytes -= sizeof *l + l->key_len + l->bound.cap;
    buf_fini(&l->bound);
    mem_free(l);
}

void lease_table_fini(struct lease_table *t)
{
    for (uint32_t i = 0; i < t->n; i++)
        lease_free(t, t->heap[i]);
    mem_free(t->heap);
    mem_free(t->buckets);
    *t = (struct lease_table){0};
}

struct lease *lease_table_add(struct lease_table *t, struct span key, uint64_t created,
                              uint32_t ttl_s, uint64_t end_ns)
{
    if (t->n == t->room)
        grow(t);
    struct lease *l = mem_alloc(sizeof *l + key.len);
    struct lease **head = bucket(t, key);
    *l = (struct lease){.created = created,
                        .end_ns = end_ns,
                        .ttl_s = ttl_s,
                        .key_len = (uint32_t)key.len,
                        .next = *head};
    memcpy(l->key, key.ptr, key.len);
    *head = l;
    t->bytes += sizeof *l + key.len;
    t->by_ttl[highest_bit(ttl_s)]++;
    t->n++;
    settle(t, t->n - 1, l);
    return l;
}

void lease_table_renew(struct lease_table *t, struct lease *l, uint64_t end_ns)
{
    l->end_ns = end_ns;
    settle(t, l->at, l);
}

void lease_table_remove(struct lease_table *t, struct lease *l)
{
    struct lease **link = bucket(t, lease_key(l));
    while (*link != l)
        link = &(*link)->next;
    *link = l->next;
    struct lease *last = t->heap[--t->n];
    if (last != l)
        settle(t, l->at, last);
    lease_free(t, l);
}

/* ---- bound keys: created u64, length u32, key; one behind the other ---- */

#define BOUND_HEAD_BYTES 12

bool lease_next_bound(struct span *rest, struct lease_bound *out)
{
    uint32_t len;
    if (rest->len == 0)
        return false;
    memcpy(&out->created, rest->ptr, sizeof out->created);
    memcpy(&len, rest->ptr + sizeof out->created, sizeof len);
    out->key = span_make(rest->ptr + BOUND_HEAD_BYTES, len);
    *rest = span_from(*rest, BOUND_HEAD_BYTES + len);
    return true;
}

void lease_bind(struct lease_table *t, struct lease *l, const struct lease_bound *b)
{
    CP_ASSERT(l->n_bound < LIMIT_LEASE_KEYS);
    uint32_t len = (uint32_t)b->key.len;
    t->bytes -= l->bound.cap;
    buf_add(&l->bound, &b->created, sizeof b->created);
    buf_add(&l->bound, &len, sizeof len);
    buf_span(&l->bound, b->key);
    t->bytes += l->bound.cap;
    l->n_bound++;
}

bool lease_unbind(struct lease *l, struct span key)
{
    struct span rest = buf_as_span(&l->bound);
    struct lease_bound b;
    for (const char *from = rest.ptr; lease_next_bound(&rest, &b); from = rest.ptr) {
        if (!span_eq(b.key, key))
            continue;
        memmove((char *)(uintptr_t)from, rest.ptr, rest.len);
        l->bound.len -= BOUND_HEAD_BYTES + b.key.len;
        l->n_bound--;
        return true;
    }
    return false;
}
