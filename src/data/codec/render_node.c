#include "data/codec/render_node.h"

#include "base/base64.h"
#include "base/clock.h"
#include "base/json/jsonw.h"
#include "base/proto/key_mode.h"

int64_t render_ttl_s(int64_t expires_ns, struct render_time time)
{
    int64_t left;

    if (__builtin_sub_overflow(expires_ns, time.now_ns, &left))
        left = expires_ns < time.now_ns ? INT64_MIN : INT64_MAX;
    return left / NS_PER_S + (left % NS_PER_S > 0);
}

/* quirk: in the last moment there is an expiration but no ttl, because etcd rounds that to 0 and
 * leaves it out. */
static void add_ttl(struct buf *b, const struct node_view *n, struct render_time time)
{
    int64_t ttl_s = render_ttl_s(n->expires_ns, time);

    if (ttl_s != 0) {
        buf_lit(b, ",\"ttl\":");
        buf_i64(b, ttl_s);
    }
}

void render_node_expiry(struct buf *b, const struct node_view *n, struct render_time time)
{
    buf_lit(b, ",\"expiration\":");
    /* This wraps, as sums of times do in etcd. */
    jsonw_time(b, (int64_t)((uint64_t)n->expires_ns + (uint64_t)time.wall_offset_ns));
    add_ttl(b, n, time);
}

void render_value64(struct buf *b, struct span value)
{
    buf_lit(b, ",\"value64\":\"");
    base64_encode(b, value);
    buf_char(b, '"');
}

void render_node_open(struct buf *b, struct span key, const struct node_view *n,
                      struct render_shape shape, struct render_time time)
{
    bool is_root = key.len == 0 || span_eq(key, SPAN("/"));
    bool is_binary = shape.value >= VALUE_EXACT && !jsonw_is_utf8(n->value);

    CP_ASSERT(!is_root || n->dir);
    buf_char(b, '{');
    if (!is_root) {
        buf_lit(b, "\"key\":");
        jsonw_str(b, key);
    }
    if (n->dir) {
        buf_span(b, is_root ? SPAN("\"dir\":true") : SPAN(",\"dir\":true"));
    } else if (is_binary && shape.value == VALUE_EXACT) {
        render_value64(b, n->value);
    } else if (shape.value != VALUE_NONE) {
        buf_lit(b, ",\"value\":");
        jsonw_str(b, n->value);
    }
    if (n->expires_ns != 0 && !shape.is_planned)
        render_node_expiry(b, n, time);
    if (is_binary && shape.value == VALUE_BOTH)
        render_value64(b, n->value);
    if (shape.is_planned && n->expires_ns != 0)
        add_ttl(b, n, time);
}

/* A new field of a key goes here. */
static void add_facts(struct buf *b, const struct node_view *n, struct render_shape shape)
{
    if (shape.facts != FACTS_NONE && n->mode != 0) {
        buf_lit(b, ",\"mode\":");
        jsonw_str(b, span_of(key_mode_name(n->mode)));
    }
    if (shape.facts == FACTS_ALL && n->written_s != 0) {
        buf_lit(b, ",\"version\":");
        buf_u64(b, n->version);
        buf_lit(b, ",\"modifiedTime\":");
        jsonw_time(b, (int64_t)n->written_s * NS_PER_S);
    }
    if (shape.marks_leases && n->is_leased)
        buf_lit(b, ",\"leased\":true");
}

void render_node_close(struct buf *b, const struct node_view *n, struct render_shape shape)
{
    bool has_facts = shape.facts != FACTS_NONE || shape.marks_leases;

    if (has_facts && !shape.has_facts_last)
        add_facts(b, n, shape);
    if (n->modified != 0) {
        buf_lit(b, ",\"modifiedIndex\":");
        buf_u64(b, n->modified);
    }
    if (n->created != 0) {
        buf_lit(b, ",\"createdIndex\":");
        buf_u64(b, n->created);
    }
    if (has_facts && shape.has_facts_last)
        add_facts(b, n, shape);
    buf_char(b, '}');
}

void render_node(struct buf *b, struct span key, const struct node_view *n,
                 struct render_shape shape, struct render_time time)
{
    render_node_open(b, key, n, shape, time);
    render_node_close(b, n, shape);
}
