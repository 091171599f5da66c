#include "cli/common/fetch_tree.h"

#include "base/err.h"
#include "base/json/gojson.h"
#include "cli/common/reply.h"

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

int fetch_tree(struct client *c, struct span dir, struct http_reply *reply, struct listing *nodes,
               struct fail *f)
{
    struct buf path = {0};

    *nodes = (struct listing){0};
    buf_lit(&path, "/v2/keys");
    buf_span(&path, dir);
    /* Who may read only what is in /app may list /app/, but not /app. */
    if (path.ptr[path.len - 1] != '/')
        buf_char(&path, '/');

    struct client_request r = {.method = "GET",
                               .path = buf_as_span(&path),
                               .keep_slash = true,
                               .query = "quorum=true&recursive=true&sorted=true"};
    int rc = client_do(c, &r, reply, f);

    buf_fini(&path);
    if (rc != 0)
        return rc;
    if (reply->status != 200)
        return refused(reply, f);
    if (!gojson_check(buf_as_span(&reply->body), &f->text))
        return ERR_MALFORMED;
    return listing_begin(nodes, buf_as_span(&reply->body)) ? 0 : reply_invalid_json(f);
}
