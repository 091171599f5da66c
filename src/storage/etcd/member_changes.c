#include "storage/etcd/member_changes.h"

#include "base/json/gojson_object.h"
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
        !span_eq(span_from(path, path.len - (sizeof(ATTRIBUTES) - 1)), SPAN(ATTRIBUTES)))
        return false;
    memcpy(member, path.ptr, path.len);
    member[path.len - (sizeof(ATTRIBUTES) - 1)] = '\0';
    return !exists(s, member);
}

/* ---- peer URLs ---- */

struct peers {
    struct gojson_walk urls;
    bool promotes;
};

static bool read_peers(struct span json, struct peers *out)
{
    const struct gojson_field fields[] = {
        {"peerURLs", .list = &out->urls}, {"isPromote", .flag = &out->promotes}, {0}};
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
    if (exists(s, removed) || known != wants_known)
        return true; /* refused, though it is in the log */
    if (type == CHANGE_REMOVE) {
        struct store_op op = {
            .verb = OP_DELETE, .flags = OP_DIR | OP_RECURSIVE, .path = span_of(member)};
        (void)replay_op(s, op, 0, 0);
        put(s, removed, SPAN(""), OP_EXIST_NO);
    } else if (peers.promotes) {
        replay_burn(s); /* the member keeps its URLs, which the change does not name */
    } else if (!is_taken(s, id, &peers)) {
        put(s, attributes, m.bytes[MEMBER], known ? OP_EXIST_YES : OP_EXIST_NO);
    }
    return true;
}
