#include "cli/common/fetch_tree.h"

#include "base/err.h"
#include "base/json/gojson.h"
#include "base/mem.h"
#include "base/num.h"
#include "base/proto/url.h"
#include "base/proto/v2.h"
#include "cli/common/key_request.h"

#include <errno.h>

/* Servers send the ETag only in response to a condition. */
#define ASK_ETAG "If-None-Match: \"18446744073709551615\""
#define LISTING      "quorum=true&recursive=true&sorted=true"
#define ATTEMPTS_MAX 10 /* while binary values change between the listing and their own requests   \
                         */

enum exit_status fetch_tree_open(struct session *s)
{
    enum exit_status status = session_open(s, true);

    s->client.is_patient = true; /* the server may need long for a large listing */
    return status;
}

/* The response is a failure: F gets its words. */
static int refused(const struct http_reply *reply, struct fail *f)
{
    struct event_reply e;
    bool empty;
    int rc = reply_event(reply, &e, &empty, f);

    if (rc != 0)
        return rc;
    event_reply_fini(&e);
    return reply_unexpected(reply, f);
}

static int too_old(const char *ability, struct fail *f)
{
    buf_printf(&f->text, "the server cannot %s: it is etcd, or a copse that is too old", ability);
    return -ENOTSUP;
}

/* `r` has the key as its path. With `keep_slash` it is read as a directory: who may read only what
 * is in /app may list /app/, but not /app. */
static int get(struct client *c, struct client_request r, const char *at, struct http_reply *reply,
               struct fail *f)
{
    struct buf path = {0}, query = {0};

    buf_lit(&path, "/v2/keys");
    buf_span(&path, r.path);
    buf_char(&path, '/');
    buf_printf(&query, "%s", r.query);
    if (at != NULL)
        pair_text(&query, "at", span_of(at));
    r.method = "GET";
    r.path = buf_as_span(&path);
    r.query = buf_cstr(&query);
    r.header = at == NULL ? r.header : NULL; /* the past has no ETag */

    int rc = client_do(c, &r, reply, f);

    buf_fini(&path);
    buf_fini(&query);
    if (rc == 0 && at != NULL)
        rc = reply_check_past(reply, f);
    return rc == 0 && reply->status != 200 ? refused(reply, f) : rc;
}

static int begin_listing(const struct http_reply *reply, struct listing *nodes, struct fail *f)
{
    if (!gojson_check(buf_as_span(&reply->body), &f->text))
        return ERR_MALFORMED;
    return listing_begin(nodes, buf_as_span(&reply->body)) ? 0 : reply_invalid_json(f);
}

int fetch_tree(struct client *c, struct span dir, const char *at, struct http_reply *reply,
               struct listing *nodes, struct fail *f)
{
    const struct client_request request = {.path = dir, .keep_slash = true, .query = LISTING};
    int rc = get(c, request, at, reply, f);

    *nodes = (struct listing){0};
    return rc != 0 ? rc : begin_listing(reply, nodes, f);
}

/* A proxy that compresses turns "57" into W/"57". */
static bool read_etag(const struct http_reply *reply, uint64_t *index)
{
    struct span tag = buf_as_span(&reply->etag);

    if (span_starts(tag, SPAN("W/")))
        tag = span_from(tag, 2);
    return tag.len > 2 && num_u64(span_make(tag.ptr + 1, tag.len - 2), index);
}

int fetch_tree_value(struct client *c, const struct listing_node *node, const char *at,
                     struct http_reply *reply, struct fail *f)
{
    const struct client_request request = {.path = node->key, .query = "quorum=true&raw"};
    int rc = get(c, request, at, reply, f);
    bool is_gone = f->code == V2_KEY_NOT_FOUND || f->code == V2_NOT_FILE || f->code == V2_NOT_DIR;
    uint64_t index = 0;

    if (at != NULL || (rc != 0 && !is_gone))
        return rc;
    if (rc == 0 && !read_etag(reply, &index))
        return too_old("send binary values", f);
    if (rc == 0 && index == node->modified)
        return 0;
    fail_clear(f);
    buf_lit(&f->text, "a binary value changed while it was read; try again");
    return -EAGAIN;
}

static struct span keep(struct fetched_tree *tree, struct span text)
{
    return text.len > 0 ? span_make(text_store_add(&tree->texts, text, SPAN("")), text.len)
                        : SPAN("");
}

static int take_nodes(struct client *c, struct listing *nodes, const char *at,
                      struct fetched_tree *out, struct fail *f)
{
    struct http_reply raw = {0};
    struct listing_node node;
    size_t room = 0;
    int rc = 0;

    while (rc == 0 && listing_next(nodes, &node)) {
        if (node.damaged_value && !node.damaged_key) {
            rc = fetch_tree_value(c, &node, at, &raw, f);
            node.value = buf_as_span(&raw.body);
            node.damaged_value = false;
        }
        node.key = keep(out, node.key);
        node.value = keep(out, node.value);
        if (out->count == room) {
            room = 2 * room + 1;
            out->nodes = mem_realloc(out->nodes, room * sizeof(node));
        }
        out->nodes[out->count++] = node;
    }
    http_reply_fini(&raw);
    return rc == 0 && out->count == 0 ? reply_invalid_json(f) : rc;
}

/* The right to exactly `key` is enough for a value. For a directory, F keeps its refusal. */
static int get_single_value(struct client *c, struct span key, const char *at,
                            struct http_reply *reply, struct fail *f)
{
    const struct client_request request = {.path = key, .query = "quorum=true", .header = ASK_ETAG};
    struct listing nodes = {0};
    struct listing_node top;
    struct fail second = {0};
    int rc = get(c, request, at, reply, &second);

    if (rc == 0 && begin_listing(reply, &nodes, &second) == 0 && listing_next(&nodes, &top) &&
        top.dir) {
        rc = ERR_NET;
    } else {
        fail_fini(f);
        *f = second;
    }
    listing_fini(&nodes);
    return rc;
}

static bool read_indexes(const struct http_reply *reply, struct fetched_tree *out)
{
    return num_u64(buf_as_span(&reply->etcd_index), &out->server_index) &&
           (num_u64(buf_as_span(&reply->at), &out->index) || read_etag(reply, &out->index));
}

static int fetch_once(struct client *c, struct span key, const char *at, struct fetched_tree *out,
                      struct fail *f)
{
    struct client_request request = {
        .path = key, .keep_slash = true, .query = "hidden&" LISTING, .header = ASK_ETAG};
    struct http_reply reply = {0};
    struct listing nodes = {0};
    int rc = get(c, request, at, &reply, f);

    if (f->code == V2_UNAUTHORIZED)
        rc = get_single_value(c, key, at, &reply, f);
    if (rc == 0)
        rc = begin_listing(&reply, &nodes, f);
    if (rc == 0 && !read_indexes(&reply, out))
        rc = too_old("read a tree with its index", f);
    if (rc == 0)
        rc = take_nodes(c, &nodes, at != NULL ? buf_cstr(&reply.at) : NULL, out, f);
    listing_fini(&nodes);
    http_reply_fini(&reply);
    return rc;
}

int fetch_tree_exact(struct client *c, struct span key, const char *at, struct fetched_tree *out,
                     struct fail *f)
{
    int rc = -EAGAIN;

    for (int i = 0; i < ATTEMPTS_MAX && rc == -EAGAIN; i++) {
        fetched_tree_fini(out);
        rc = fetch_once(c, key, at, out, f);
    }
    return rc;
}

void fetched_tree_fini(struct fetched_tree *tree)
{
    mem_free(tree->nodes);
    text_store_fini(&tree->texts);
    *tree = (struct fetched_tree){0};
}

void fetch_tree_clean_key(const char *word, struct buf *out)
{
    (void)url_clean_path(out, span_of(word));
    if (out->len > 1 && out->ptr[out->len - 1] == '/')
        out->len--;
}
