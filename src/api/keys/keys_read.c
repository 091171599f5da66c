#include "api/keys/keys_read.h"

#include "api/common/etag.h"
#include "api/common/listing.h"
#include "api/common/reply.h"
#include "base/proto/limits.h"
#include "data/codec/render.h"
#include "data/store/read.h"

#define WHOLE_BYTES_MAX 65536 /* larger listings leave in pieces */

static void list(const struct api_call *call, const struct node *node, const struct keys_request *k,
                 struct api_result *out)
{
    struct buf *body = &out->reply.body;
    struct render_get *g =
        render_get_new(node, k->path, &k->scope, engine_render_time(call->api->engine));
    bool more = render_get_more(g, body, WHOLE_BYTES_MAX);
    if (more) {
        out->listing = listing_new(call->view, g, body);
        if (out->listing != NULL) {
            out->outcome = API_STREAM;
            return;
        }
    }
    size_t most = call->api->listing_bytes;
    if (most == 0)
        most = LIMIT_LISTING_BYTES;
    while (more && body->len <= most)
        more = render_get_more(g, body, WHOLE_BYTES_MAX);
    render_get_free(g);
    if (more)
        api_try_later(&out->reply, "etcdserver: too many requests");
}

/* What the client gets unless it has it already. */
static void show(const struct api_call *call, const struct node *node, const struct node_view *view,
                 const struct keys_request *k, struct api_result *out)
{
    struct buf *body = &out->reply.body;
    out->reply.type = k->raw ? API_TYPE_VALUE : API_TYPE_JSON;
    if (view->dir || k->scope.keys)
        list(call, node, k, out);
    else if (k->raw)
        buf_span(body, view->value);
    else
        render_get_node(body, node, k->path, engine_render_time(call->api->engine));
}

void keys_read(const struct api_call *call, const struct keys_request *k, struct api_result *out)
{
    struct api_reply *reply = &out->reply;
    const struct version *v = view_version(call->view);
    const struct node *node = NULL;
    struct node_view view;
    size_t missing = 0;
    enum v2_code code = read_find(v, k->path, &node, &missing);
    engine_count_get(call->api->engine, call->view->slot, code == V2_OK);
    if (code != V2_OK) {
        api_error(reply, code, (struct span){k->path.ptr, missing}, version_index(v));
        return;
    }
    node_view(node, &view);
    if (view.dir && k->raw && !k->scope.keys) {
        api_error(reply, V2_NOT_FILE, k->path, version_index(v));
        return;
    }
    uint64_t tag = k->tagged ? node_tree_index(node) : 0;
    if (call->rq->if_match.ptr != NULL && !etag_matches(call->rq->if_match, &tag)) {
        api_error(reply, V2_TEST_FAILED, SPAN("If-Match does not name the current ETag"),
                  version_index(v));
        return;
    }
    api_success(reply, version_index(v), call->view->raft_index, call->view->raft_term);
    reply->type = API_TYPE_NONE;
    reply->has_etag = k->tagged;
    reply->etag = tag;
    if (k->tagged && etag_matches(call->rq->if_none_match, &tag))
        reply->status = 304;
    else
        show(call, node, &view, k, out);
}
