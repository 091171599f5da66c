#include "storage/etcd/member_changes.h"

#include "base/hex.h"
#include "base/json/gojson_object.h"
#include "base/json/jsonw.h"
#include "data/store/edit.h"
#include "data/store/read.h"
#include "storage/etcd/protobuf.h"
#include "storage/etcd/replay.h"

#include <inttypes.h>
#include <stdio.h>

#define MEMBERS         "/0/members"
#define REMOVED         "/0/removed_members"
#define ATTRIBUTES      "/attributes"
#define RAFT_ATTRIBUTES "/raftAttributes"
#define PATH_MAX_BYTES  64

enum change_type { CHANGE_ADD = 0, CHANGE_REMOVE = 1, CHANGE_UPDATE = 2, CHANGE_ADD_LEARNER = 3 };

static bool exists(struct etcd_store *s, const char *path)
{
    struct node_view view;
    return etcd_store_find(s, span_of(path), &view);
}

bool member_was_removed_before(struct etcd_store *s, struct span path)
{
    char member[PATH_MAX_BYTES];
    if (!span_starts(path, SPAN(MEMBERS "/")) || path.len >= sizeof(member) ||
        path.len < sizeof(ATTRIBUTES) ||
        !span_ends(path, SPAN(ATTRIBUTES)))
        return false;
    memcpy(member, path.ptr, path.len);
    member[path.len - (sizeof(ATTRIBUTES) - 1)] = '\0';
    return !exists(s, member);
}

/* ---- peer URLs ---- */

struct peers {
    struct gojson_walk urls;
    bool promotes, is_learner;
};

static bool read_peers(struct span json, struct peers *out)
{
    const struct gojson_field fields[] = {{"peerURLs", .list = &out->urls},
                                          {"isPromote", .flag = &out->promotes},
                                          {"isLearner", .flag = &out->is_learner},
                                          {0}};
    struct buf strings = {0};
    *out = (struct peers){.promotes = false};
    bool valid = gojson_parse(json, (struct gojson_field){.object = fields}, &strings);
    buf_fini(&strings);
    return valid;
}

/* Compares URLs as they stand in the JSON: all of them were written by the same encoder. */
static bool share_url(const struct peers *a, const struct peers *b)
{
    for (struct gojson_walk outer = a->urls; gojson_next_item(&outer);) {
        struct span url = gojson_raw(&outer);
        for (struct gojson_walk inner = b->urls; gojson_next_item(&inner);)
            if (span_eq(url, gojson_raw(&inner)))
                return true;
    }
    return false;
}

/* Whether a member other than ID has one of the URLs. */
static bool is_taken(struct etcd_store *s, const char *id, const struct peers *peers)
{
    store_publish(s->system);
    const struct node *root = version_root(store_pin(s->system, 0));
    const struct node *members = edit_node_at(root, SPAN(MEMBERS)), *n;
    struct read_cursor cursor;
    struct buf path = {0};
    bool taken = false;
    if (members != NULL)
        read_children(&cursor, members);
    while (members != NULL && !taken && (n = read_next(&cursor)) != NULL) {
        struct node_view view;
        struct peers other;
        buf_clear(&path);
        buf_lit(&path, MEMBERS "/");
        buf_span(&path, node_name(n));
        buf_lit(&path, RAFT_ATTRIBUTES);
        n = span_eq(node_name(n), span_of(id)) ? NULL : edit_node_at(root, buf_as_span(&path));
        if (n == NULL)
            continue;
        node_view(n, &view);
        taken = !view.dir && read_peers(view.value, &other) && share_url(peers, &other);
    }
    buf_fini(&path);
    store_unpin(s->system, 0);
    return taken;
}

/* ---- changes ---- */

static void put(struct etcd_store *s, const char *path, struct span value, enum op_exist exist)
{
    struct store_op op = {.verb = OP_PUT, .exist = exist, .path = span_of(path), .value = value};
    (void)replay_op(s, op, 0, 0);
}

/* etcd allows one learner, and promotes only that one. It goes by the stored attributes, from which
 * an update of the URLs can drop the flag. */
static bool breaks_learner_rules(struct etcd_store *s, enum change_type type, uint64_t id,
                                 const struct peers *change)
{
    char path[PATH_MAX_BYTES];
    struct node_view view;
    struct peers stored;
    snprintf(path, sizeof(path), MEMBERS "/%" PRIx64 RAFT_ATTRIBUTES, s->learner_id);
    bool has_learner = etcd_store_find(s, span_of(path), &view) && !view.dir &&
                       read_peers(view.value, &stored) && stored.is_learner;
    if (change->promotes)
        return !has_learner || id != s->learner_id;
    return type == CHANGE_ADD_LEARNER && has_learner;
}

bool member_change_replay(struct etcd_store *s, struct span change)
{
    enum { TYPE = 2, ID = 3, MEMBER = 4 };
    struct protobuf m;
    struct peers peers = {.promotes = false};
    char id[17], member[PATH_MAX_BYTES], removed[PATH_MAX_BYTES], attributes[PATH_MAX_BYTES];
    if (!protobuf_read(change, &m) ||
        (m.bytes[MEMBER].len > 0 && !read_peers(m.bytes[MEMBER], &peers)))
        return false;
    snprintf(id, sizeof(id), "%" PRIx64, m.number[ID]);
    snprintf(member, sizeof(member), MEMBERS "/%s", id);
    snprintf(removed, sizeof(removed), REMOVED "/%s", id);
    snprintf(attributes, sizeof(attributes), MEMBERS "/%s" RAFT_ATTRIBUTES, id);
    enum change_type type = (enum change_type)m.number[TYPE];
    bool known = exists(s, member);
    bool wants_known = type == CHANGE_REMOVE || type == CHANGE_UPDATE || peers.promotes;
    if (exists(s, removed) || known != wants_known ||
        breaks_learner_rules(s, type, m.number[ID], &peers))
        return true; /* refused, though it is in the log */
    if (s->learner_id == m.number[ID] && (type == CHANGE_REMOVE || peers.promotes))
        s->learner_id = 0;
    if (type == CHANGE_REMOVE) {
        struct store_op op = {
            .verb = OP_DELETE, .flags = OP_DIR | OP_RECURSIVE, .path = span_of(member)};
        (void)replay_op(s, op, 0, 0);
        put(s, removed, SPAN(""), OP_EXIST_NO);
    } else if (peers.promotes) {
        replay_burn(s); /* the member keeps its URLs, which the change does not name */
    } else if (!is_taken(s, id, &peers)) {
        put(s, attributes, m.bytes[MEMBER], known ? OP_EXIST_YES : OP_EXIST_NO);
        if (type == CHANGE_ADD_LEARNER)
            s->learner_id = m.number[ID];
    }
    return true;
}

/* ---- all members ---- */

/* Returns false if they are there, and cannot be read. */
static bool read_attributes(const struct node *member, struct span name,
                            const struct gojson_field *fields, struct buf *strings)
{
    const struct node *n = edit_node_at(member, name);
    struct node_view view = {.dir = true};
    if (n != NULL)
        node_view(n, &view);
    return view.dir || gojson_parse(view.value, (struct gojson_field){.object = fields}, strings);
}

static void describe_urls(struct buf *out, const char *field, struct gojson_walk urls)
{
    buf_printf(out, ",\"%s\":[", field);
    for (bool is_first = true; gojson_next_item(&urls); is_first = false) {
        buf_span(out, is_first ? SPAN("") : SPAN(","));
        buf_span(out, gojson_raw(&urls));
    }
    buf_char(out, ']');
}

/* The stored JSON is not copied, because a snapshot and the log give it different fields. */
static void describe_member(const struct node *member, struct buf *out)
{
    struct gojson_walk peer_urls = {0}, client_urls = {0};
    struct span name = SPAN("");
    const struct gojson_field raft[] = {{"peerURLs", .list = &peer_urls}, {0}};
    const struct gojson_field own[] = {
        {"name", .text = &name}, {"clientURLs", .list = &client_urls}, {0}};
    struct buf strings = {0};
    uint64_t id;
    bool is_readable = hex_u64(node_name(member), &id) &&
                       read_attributes(member, SPAN(RAFT_ATTRIBUTES), raft, &strings) &&
                       read_attributes(member, SPAN(ATTRIBUTES), own, &strings);
    buf_printf(out, "{\"id\":%" PRIu64, is_readable ? id : 0);
    describe_urls(out, "peerURLs", peer_urls);
    describe_urls(out, "clientURLs", client_urls);
    buf_lit(out, ",\"name\":");
    jsonw_str(out, name);
    buf_char(out, '}');
    buf_fini(&strings);
}

void members_describe(struct etcd_store *s, struct buf *out)
{
    struct read_cursor cursor;
    store_publish(s->system);
    const struct node *all = edit_node_at(version_root(store_pin(s->system, 0)), SPAN(MEMBERS));
    if (all != NULL)
        read_children(&cursor, all);
    buf_char(out, '[');
    for (const struct node *n; all != NULL && (n = read_next(&cursor)) != NULL;) {
        if (out->ptr[out->len - 1] != '[')
            buf_char(out, ',');
        describe_member(n, out);
    }
    buf_char(out, ']');
    store_unpin(s->system, 0);
}
