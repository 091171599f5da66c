#include "data/codec/dump_head.h"

#include "base/check.h"
#include "base/json/jsonw.h"
#include "data/codec/command.h"

#include <inttypes.h>

static const char *const role_names[] = {"standby", "voter", "spare", "none"};

void dump_write_head(struct buf *b, const struct dump_head *head)
{
    const struct dump_clocks *k = &head->clocks;

    buf_printf(b,
               "{\"copse\":\"snapshot\",\"format\":%u,\"cluster\":\"%016" PRIx64 "\""
               ",\"index\":%" PRIu64 ",\"raft_index\":%" PRIu64 ",\"raft_term\":%" PRIu64
               ",\"config_index\":%" PRIu64 ",\"time\":%" PRId64 ",\"level\":%" PRIu32,
               dump_format(head->level), head->cluster_id, head->index, head->raft_index,
               head->raft_term, head->config_index, head->time_ns, head->level);
    if (dump_format(head->level) >= 4)
        buf_printf(b,
                   ",\"wall\":%" PRId64 ",\"lease_clock\":%" PRIu64 ",\"stamp\":%" PRId64
                   ",\"term\":%" PRIu64,
                   k->wall_ns, k->lease_ns, k->last_stamp_ns, k->last_term);
    buf_printf(b, ",\"history\":%" PRIu64 ",\"counters\":[", head->history_oldest);
    for (unsigned i = 0; i < head->n_counters; i++) {
        if (i > 0)
            buf_char(b, ',');
        buf_u64(b, head->counters[i]);
    }
    buf_lit(b, "]}\n");
}

static bool read_counters(struct line *l, struct dump_head *head)
{
    if (!line_text(l, ",\"counters\":["))
        return false;
    if (line_opt(l, "]"))
        return true;
    do {
        if (head->n_counters == DUMP_COUNTERS)
            return line_fault(l, "fewer counters");
        if (!line_u64(l, &head->counters[head->n_counters++]))
            return false;
    } while (line_opt(l, ","));
    return line_text(l, "]");
}

static bool read_clocks(struct line *l, struct dump_clocks *k)
{
    return line_named_i64(l, ",\"wall\":", &k->wall_ns) &&
           line_named_u64(l, ",\"lease_clock\":", &k->lease_ns) &&
           line_named_i64(l, ",\"stamp\":", &k->last_stamp_ns) &&
           line_named_u64(l, ",\"term\":", &k->last_term);
}

bool dump_read_origin(struct line *l, uint64_t *cluster_id, uint64_t *index)
{
    return line_text(l, ",\"cluster\":") && line_hex(l, 16, cluster_id) &&
           line_named_u64(l, ",\"index\":", index);
}

bool dump_read_head(struct line *l, uint64_t format, struct dump_head *head)
{
    uint64_t level;

    if (!dump_read_origin(l, &head->cluster_id, &head->index) ||
        !line_named_u64(l, ",\"raft_index\":", &head->raft_index) ||
        !line_named_u64(l, ",\"raft_term\":", &head->raft_term) ||
        !line_named_u64(l, ",\"config_index\":", &head->config_index) ||
        !line_named_i64(l, ",\"time\":", &head->time_ns) ||
        !line_named_u64(l, ",\"level\":", &level) ||
        (format >= 4 && !read_clocks(l, &head->clocks)) ||
        !line_named_u64(l, ",\"history\":", &head->history_oldest) || !read_counters(l, head))
        return false;
    if (level > UINT32_MAX || (format >= 4 && dump_format((uint32_t)level) != format))
        return line_fault(l, "a level of 32 bits that goes with the format");
    if (head->index == UINT64_MAX || head->history_oldest > head->index + 1)
        return line_fault(l, "a history that begins within the indexes");
    head->level = (uint32_t)level;
    return line_text(l, "}");
}

/* ---- members ---- */

static void add_urls(struct buf *b, const char *key, const struct span *urls, unsigned n)
{
    buf_span(b, span_of(key));
    for (unsigned i = 0; i < n; i++) {
        if (i > 0)
            buf_char(b, ',');
        lines_text(b, urls[i]);
    }
    buf_char(b, ']');
}

/* Whether all that the member says of itself can be read as text. */
static bool is_readable(const struct command_member *m)
{
    bool text = jsonw_is_utf8(m->name);

    for (unsigned i = 0; i < m->n_peer_urls; i++)
        text = text && jsonw_is_utf8(m->peer_urls[i]);
    for (unsigned i = 0; i < m->n_client_urls; i++)
        text = text && jsonw_is_utf8(m->client_urls[i]);
    return text;
}

static bool decode(struct span published, uint64_t id, struct command *out)
{
    return command_decode(published, out, NULL) == 0 && out->kind == COMMAND_MEMBER &&
           out->member.id == id;
}

static void write_published(struct buf *b, const struct dump_member *m)
{
    struct command c;

    CP_ASSERT(decode(blob_span(m->published), m->id, &c));
    if (!is_readable(&c.member)) {
        buf_lit(b, ",\"published");
        lines_bytes(b, blob_span(m->published));
        return;
    }
    buf_lit(b, ",\"name\":");
    lines_text(b, c.member.name);
    add_urls(b, ",\"peers\":[", c.member.peer_urls, c.member.n_peer_urls);
    add_urls(b, ",\"clients\":[", c.member.client_urls, c.member.n_client_urls);
    buf_printf(b, ",\"stamp\":%" PRId64 ",\"origin\":\"%016" PRIx64 "\",\"request\":%" PRIu64,
               c.stamp_ns, c.origin, c.request);
}

void dump_write_member(struct buf *b, const struct dump_member *m)
{
    CP_ASSERT((unsigned)m->role < CP_COUNT(role_names));
    buf_printf(b, "{\"member\":\"%016" PRIx64 "\",\"role\":\"%s\"", m->id, role_names[m->role]);
    if (m->published != NULL)
        write_published(b, m);
    buf_lit(b, "}\n");
}

void dump_write_removed(struct buf *b, uint64_t id)
{
    buf_printf(b, "{\"removed\":\"%016" PRIx64 "\"}\n", id);
}

/* Each URL borrows from the line, or from its own buffer in SCRATCH. */
static bool read_urls(struct line *l, const char *key, struct buf *scratch, struct span *urls,
                      unsigned *n)
{
    if (!line_text(l, key))
        return false;
    if (line_opt(l, "]"))
        return true;
    do {
        if (*n == COMMAND_MEMBER_URLS)
            return line_fault(l, "fewer URLs");
        if (!line_string(l, &scratch[*n], &urls[*n]))
            return false;
        ++*n;
    } while (line_opt(l, ","));
    return line_text(l, "]");
}

/* Behind ,"name": */
static bool read_readable(struct line *l, struct dump_member *out)
{
    struct command c = {.kind = COMMAND_MEMBER, .member = {.id = out->id}};
    struct command_member *m = &c.member;
    struct buf name = {0}, peers[COMMAND_MEMBER_URLS] = {0}, clients[COMMAND_MEMBER_URLS] = {0};
    bool ok = line_string(l, &name, &m->name) &&
              read_urls(l, ",\"peers\":[", peers, m->peer_urls, &m->n_peer_urls) &&
              read_urls(l, ",\"clients\":[", clients, m->client_urls, &m->n_client_urls) &&
              line_named_i64(l, ",\"stamp\":", &c.stamp_ns) && line_text(l, ",\"origin\":") &&
              line_hex(l, 16, &c.origin) && line_named_u64(l, ",\"request\":", &c.request);

    if (ok) {
        out->published = command_encode(&c);
        ok = decode(blob_span(out->published), out->id, &c) ||
             line_fault(l, "a member within the limits");
    }
    buf_fini(&name);
    for (unsigned i = 0; i < COMMAND_MEMBER_URLS; i++) {
        buf_fini(&peers[i]);
        buf_fini(&clients[i]);
    }
    return ok;
}

/* Behind ,"published */
static bool read_encoded(struct line *l, struct dump_member *out)
{
    struct buf scratch = {0};
    struct span bytes;
    struct command c;
    bool ok = line_bytes(l, &scratch, &bytes);

    if (ok && (!decode(bytes, out->id, &c) || is_readable(&c.member)))
        ok = line_fault(l, "an encoded member that is not all text");
    if (ok)
        out->published = blob_copy(bytes);
    buf_fini(&scratch);
    return ok;
}

static bool read_role(struct line *l, enum dump_role *out)
{
    if (!line_text(l, ",\"role\":\""))
        return false;
    for (unsigned i = 0; i < CP_COUNT(role_names); i++) {
        if (line_skip(l, span_of(role_names[i]))) {
            *out = (enum dump_role)i;
            return line_text(l, "\"");
        }
    }
    return line_fault(l, "standby, voter, spare or none");
}

bool dump_read_member(struct line *l, struct dump_member *out)
{
    *out = (struct dump_member){0};

    bool ok = line_text(l, "\":") && line_hex(l, 16, &out->id) && read_role(l, &out->role);

    if (ok && line_opt(l, ",\"name\":"))
        ok = read_readable(l, out);
    else if (ok && line_opt(l, ",\"published"))
        ok = read_encoded(l, out);
    ok = ok && line_text(l, "}");
    if (!ok) {
        blob_unref(out->published);
        out->published = NULL;
    }
    return ok;
}
