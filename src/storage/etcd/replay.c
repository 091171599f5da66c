#include "storage/etcd/replay.h"

#include "base/proto/url.h"
#include "data/codec/render.h"
#include "storage/etcd/member_changes.h"
#include "storage/etcd/protobuf.h"

#include <inttypes.h>

#define VERSION_PATH SPAN("/0/version")

/* Fields of an entry. */
enum { TYPE = 1, TERM = 2, INDEX = 3, DATA = 4, TYPE_MEMBER_CHANGE = 1 };

/* Fields of a request. */
enum {
    METHOD = 2,
    PATH = 3,
    VALUE = 4,
    DIR = 5,
    PREV_VALUE = 6,
    PREV_INDEX = 7,
    PREV_EXIST = 8,
    EXPIRATION_NS = 9,
    RECURSIVE = 12,
    TIME_NS = 15,
    REFRESH = 17,
};

/* Fields of the envelope of 3.x. */
enum { V3_PUT = 4, V3_DELETE = 5, V3_TRANSACTION = 6 };

/* What STORE did with an index of its own: the other store gets the same. */
static void record_change(struct etcd_store *s, const struct store *store,
                          const struct store_result *r, int64_t now_ns)
{
    bool is_key = store == s->keys;
    struct event *event = is_key ? render_event(r, (struct render_time){now_ns, 0}) : NULL;
    history_add(&s->history, r->index, event);
    event_unref(event);
    (void)store_burn(is_key ? s->system : s->keys);
}

void replay_burn(struct etcd_store *s)
{
    (void)store_burn(s->system);
    history_add(&s->history, store_burn(s->keys), NULL);
}

/* A key that is left out takes the index that it took in etcd, unless that depended on the key. */
static bool leave_out(struct etcd_store *s, const struct store_op *op)
{
    struct span key = op->path;
    if (op->verb == OP_DELETE || op->exist != OP_EXIST_ANY || op->prev_index != 0 ||
        (op->flags & OP_HAS_PREV_VALUE) != 0)
        return false;
    (void)etcd_store_key_path(op->path, &key);
    name_list_add(&s->long_keys, key);
    replay_burn(s);
    return true;
}

bool replay_op(struct etcd_store *s, struct store_op op, int64_t deadline_ns, int64_t now_ns)
{
    struct store_result r;
    if (etcd_store_path_too_long(op.path))
        return leave_out(s, &op);
    struct store *store = etcd_store_key_path(op.path, &op.path) ? s->keys : s->system;
    if (deadline_ns != 0)
        op.flags |= OP_HAS_TTL;
    if (store_apply(store, &op, deadline_ns, &r) != V2_OK)
        return false;
    record_change(s, store, &r, now_ns);
    return true;
}

static void expire(struct etcd_store *s, int64_t until_ns, int64_t now_ns)
{
    struct store_result r;
    while (store_expire_next(s->keys, until_ns, &r))
        record_change(s, s->keys, &r, now_ns);
}

static bool read_verb(struct span method, enum op_verb *out)
{
    static const struct {
        struct span method;
        enum op_verb verb;
    } verbs[] = {{{"PUT", 3}, OP_PUT}, {{"POST", 4}, OP_POST}, {{"DELETE", 6}, OP_DELETE}};
    for (size_t i = 0; i < CP_COUNT(verbs); i++)
        if (span_eq(method, verbs[i].method)) {
            *out = verbs[i].verb;
            return true;
        }
    return false;
}

/* quirk: etcd 3.5 logs the update of a directory, and then fails it (update_of_a_directory). */
static bool failed_in_3_5(struct etcd_store *s, const struct store_op *op)
{
    struct node_view node;
    return s->is_3_5 && op->verb == OP_PUT && op->exist == OP_EXIST_YES &&
           etcd_store_find(s, op->path, &node) && node.dir;
}

static void replay_write(struct etcd_store *s, const struct protobuf *r, enum op_verb verb,
                         int64_t now_ns)
{
    struct buf path = {0};
    struct store_op op = {.verb = verb,
                          .prev_index = r->number[PREV_INDEX],
                          .value = r->bytes[VALUE],
                          .prev_value = r->bytes[PREV_VALUE]};
    if (r->has[PREV_EXIST])
        op.exist = r->number[PREV_EXIST] != 0 ? OP_EXIST_YES : OP_EXIST_NO;
    op.flags = (r->number[DIR] != 0 ? OP_DIR : 0) | (r->number[RECURSIVE] != 0 ? OP_RECURSIVE : 0) |
               (r->number[REFRESH] != 0 ? OP_REFRESH : 0) |
               (op.prev_value.len > 0 ? OP_HAS_PREV_VALUE : 0);
    (void)url_clean_path(&path, r->bytes[PATH]);
    if (path.len > 1 && path.ptr[path.len - 1] == '/')
        path.len--;
    op.path = buf_as_span(&path);
    if (!member_was_removed_before(s, op.path) && !failed_in_3_5(s, &op))
        (void)replay_op(s, op, (int64_t)r->number[EXPIRATION_NS], now_ns);
    buf_fini(&path);
}

/* A request as 2.x writes it, or, of 3.x, one in an envelope for all kinds of requests. One of the
 * v3 API has no METHOD. */
static bool read_request(struct span data, struct protobuf *r)
{
    enum op_verb verb;
    if (!protobuf_read(data, r))
        return false;
    struct span method = r->bytes[METHOD];
    bool is_envelope = r->has[METHOD] && !read_verb(method, &verb) &&
                       !span_eq(method, SPAN("SYNC")) && !span_eq(method, SPAN("QGET"));
    return !is_envelope || protobuf_read(method, r);
}

/* Requests of the v3 API are only noted. */
static bool replay_request(struct etcd_store *s, struct span data, int64_t now_ns)
{
    struct protobuf r;
    enum op_verb verb;
    if (!read_request(data, &r))
        return false;
    if (!r.has[METHOD])
        s->has_v3_writes |= r.has[V3_PUT] || r.has[V3_DELETE] || r.has[V3_TRANSACTION];
    else if (read_verb(r.bytes[METHOD], &verb))
        replay_write(s, &r, verb, now_ns);
    else if (span_eq(r.bytes[METHOD], SPAN("SYNC")))
        expire(s, (int64_t)r.number[TIME_NS], now_ns);
    return true;
}

static struct span last_version(struct etcd_store *s, const struct span *entries, size_t n)
{
    struct protobuf entry, r;
    struct node_view node;
    for (size_t i = n; i-- > 0;)
        if (protobuf_read(entries[i], &entry) && entry.number[TYPE] != TYPE_MEMBER_CHANGE &&
            read_request(entry.bytes[DATA], &r) && span_eq(r.bytes[METHOD], SPAN("PUT")) &&
            span_eq(r.bytes[PATH], VERSION_PATH))
            return r.bytes[VALUE];
    return etcd_store_find(s, VERSION_PATH, &node) ? node.value : SPAN("");
}

void replay_choose_rules(struct etcd_store *s, const struct span *entries, size_t n)
{
    s->is_3_5 = span_starts(last_version(s, entries, n), SPAN("3.5."));
}

int replay_entry(struct etcd_store *s, struct span entry, int64_t now_ns, uint64_t *term,
                 struct err *e)
{
    struct protobuf m;
    bool known = protobuf_read(entry, &m) && m.number[TERM] <= LIMIT_ETCD_INDEX &&
                 (m.number[TYPE] == TYPE_MEMBER_CHANGE ? member_change_replay(s, m.bytes[DATA])
                                                       : replay_request(s, m.bytes[DATA], now_ns));
    *term = m.number[TERM];
    if (known)
        return 0;
    return err_set(e, ERR_CORRUPT, "entry %" PRIu64 " is not a valid entry of etcd",
                   m.number[INDEX]);
}
