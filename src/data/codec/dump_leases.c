#include "data/codec/dump_leases.h"

#include "data/store/leases.h"
#include "data/store/path.h"

#include <inttypes.h>

void dump_write_lease(struct buf *b, struct lease_view l)
{
    struct lease_bound bound;
    bool first = true;
    buf_lit(b, "{\"lease");
    lines_bytes(b, l.key);
    buf_printf(b, ",\"c\":%" PRIu64 ",\"ttl\":%" PRIu32 ",\"end\":%" PRIu64 ",\"keys\":[",
               l.created, l.ttl_s, l.end_ns);
    for (; lease_next_bound(&l.bound, &bound); first = false) {
        buf_span(b, first ? SPAN("{\"key") : SPAN(",{\"key"));
        lines_bytes(b, bound.key);
        buf_printf(b, ",\"c\":%" PRIu64 "}", bound.created);
    }
    buf_lit(b, "]}\n");
}

/* A key, and the index that created it. */
static bool read_key(struct line *l, const struct dump_head *head, struct buf *scratch,
                     struct lease_bound *out)
{
    if (!line_bytes(l, scratch, &out->key) || !line_named_u64(l, ",\"c\":", &out->created))
        return false;
    return (path_is_clean(out->key) && out->created > 0 && out->created <= head->index) ||
           line_fault(l, "a key that an index of the store created");
}

static bool read_bound(struct line *l, const struct dump_head *head, struct buf *scratch,
                       struct lease_table *t, struct lease *lease)
{
    struct lease_bound bound;
    if (lease->n_bound == LIMIT_LEASE_KEYS)
        return line_fault(l, "fewer keys");
    if (!line_text(l, "{\"key") || !read_key(l, head, scratch, &bound) || !line_text(l, "}"))
        return false;
    lease_bind(t, lease, &bound);
    return true;
}

static bool read_lease(struct line *l, const struct dump_head *head, struct buf *scratch,
                       uint64_t *last_created, struct lease_table *t)
{
    struct lease_bound own;
    uint64_t ttl_s, end_ns;
    if (!read_key(l, head, scratch, &own) || !line_named_u64(l, ",\"ttl\":", &ttl_s) ||
        !line_named_u64(l, ",\"end\":", &end_ns))
        return false;
    if (own.created <= *last_created || lease_table_find(t, own.key) != NULL)
        return line_fault(l, "a lease after the last one, with a key of its own");
    if (ttl_s == 0 || ttl_s > LIMIT_LEASE_TTL_S ||
        end_ns > lease_end_ns((uint32_t)ttl_s, head->clocks.lease_ns))
        return line_fault(l, "a lease that ends within its ttl");
    *last_created = own.created;
    struct lease *lease = lease_table_add(t, own.key, own.created, (uint32_t)ttl_s, end_ns);
    if (!line_text(l, ",\"keys\":["))
        return false;
    if (line_opt(l, "]"))
        return line_text(l, "}");
    do {
        if (!read_bound(l, head, scratch, t, lease))
            return false;
    } while (line_opt(l, ","));
    return line_text(l, "]}");
}

bool dump_read_lease(struct line *l, const struct dump_head *head, uint64_t *last_created,
                     struct lease_table *t)
{
    struct buf scratch = {0};
    bool ok = line_text(l, "{\"lease") && read_lease(l, head, &scratch, last_created, t);
    buf_fini(&scratch);
    return ok;
}
