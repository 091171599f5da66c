#include "data/codec/dump_leases.h"

#include "data/store/leases.h"
#include "data/store/path.h"

void dump_write_lease(struct buf *b, struct lease_view l)
{
    struct lease_bound bound;
    bool first = true;
    buf_lit(b, "{\"lease");
    lines_bytes(b, l.key);
    buf_lit(b, ",\"c\":");
    buf_u64(b, l.created);
    buf_lit(b, ",\"ttl\":");
    buf_u64(b, l.ttl_s);
    buf_lit(b, ",\"end\":");
    buf_u64(b, l.end_ns);
    buf_lit(b, ",\"keys\":[");
    for (; lease_next_bound(&l.bound, &bound); first = false) {
        buf_span(b, first ? SPAN("{\"key") : SPAN(",{\"key"));
        lines_bytes(b, bound.key);
        buf_lit(b, ",\"c\":");
        buf_u64(b, bound.created);
        buf_char(b, '}');
    }
    buf_lit(b, "]}\n");
}

/* A key, and the index that created it. */
static bool read_key(struct line *l, const struct dump_head *head, struct buf *scratch,
                     struct lease_bound *out)
{
    if (!line_bytes(l, scratch, &out->key) || !line_text(l, ",\"c\":") ||
        !line_u64(l, &out->created))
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
    if (!read_key(l, head, scratch, &own) || !line_text(l, ",\"ttl\":") || !line_u64(l, &ttl_s) ||
        !line_text(l, ",\"end\":") || !line_u64(l, &end_ns))
        return false;
    if (own.created <= *last_created || lease_table_find(t, own.key) != NULL)
        return line_fault(l, "a lease behind the last one, with a key of its own");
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
