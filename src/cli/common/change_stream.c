/* change_stream: see change_stream.h. */
#include "base/clock.h"
#include "base/err.h"
#include "base/num.h"
#include "base/proto/url.h"
#include "base/proto/v2.h"
#include "cli/common/change_stream.h"
#include "cli/common/key_request.h"

#include <string.h>

/* The server sends a line every 15 s at least. */
#define SILENCE_MAX_S 60
#define NOT_FOUND     404

/* The key as the route wants it: clean, with the slash that it begins and perhaps ends with. */
static void add_key(struct buf *query, const char *key, bool tree)
{
    struct buf given = {0}, clean = {0};

    buf_printf(&given, "/%s", key);
    (void)url_clean_path(&clean, buf_as_span(&given));
    pair_text(query, tree ? "tree" : "key", buf_as_span(&clean));
    buf_fini(&given);
    buf_fini(&clean);
}

/* Members of older versions do not have the route: asks the next one, until all were asked. */
static int ask_members(struct client *client, const struct client_request *request,
                       struct http_reply *reply, struct fail *f)
{
    int rc = client_do(client, request, reply, f);

    for (size_t i = 1; i < client->endpoints.count && rc == 0 && reply->status == NOT_FOUND; i++) {
        client_turn(client);
        rc = client_do(client, request, reply, f);
    }
    return rc;
}

int change_stream_open(struct session *s, struct change_stream *c, const char *key, bool tree,
                       const char *since, struct fail *f)
{
    struct buf query = {0};

    add_key(&query, key, tree);
    pair_text(&query, "since", span_of(since));
    if (c->hidden)
        pair_bool(&query, "hidden", true);

    const struct client_request request = {.method = "GET",
                                           .path = SPAN("/v2/watch"),
                                           .query = buf_cstr(&query),
                                           .wait = true,
                                           .lines = true};
    int rc = ask_members(&s->client, &request, &c->reply, f);

    buf_fini(&query);
    if (rc == 0 && !c->reply.open && c->reply.status / 100 != 2 && c->reply.status != NOT_FOUND)
        rc = reply_check(&c->reply, f);
    if (rc == 0 && !num_u64(buf_as_span(&c->reply.etcd_index), &c->index))
        c->index = 0;
    c->open = c->reply.open;
    if (!c->open)
        http_reply_fini(&c->reply);
    return rc;
}

int change_stream_poll(struct session *s, struct change_stream *c, const char *key, bool tree,
                       uint64_t since, struct fail *f)
{
    int rc = polled_changes_open(s, &c->polled, key, tree, since, &c->reply, f);

    c->open = rc == 0;
    if (!c->open || !num_u64(buf_as_span(&c->reply.etcd_index), &c->index))
        http_reply_fini(&c->reply);
    return rc;
}

static enum line_kind kind_of(const struct event_reply *e)
{
    if (e->node == NULL)
        return strcmp(e->action, "reset") == 0 ? LINE_RESET : LINE_SYNC;
    return strcmp(e->action, "get") == 0 ? LINE_STATE : LINE_CHANGE;
}

static int read_line(struct session *s, uint64_t deadline_ns, struct event_reply *event,
                     struct fail *f)
{
    uint64_t until = clock_mono_ns(&clock_system) + SILENCE_MAX_S * (uint64_t)NS_PER_S;
    struct span line;
    int rc = http_next_line(s->client.http, deadline_ns > 0 ? deadline_ns : until, &line, f);

    f->begun = rc != 0;
    return rc == 0 ? reply_line(line, event, f) : rc;
}

int change_stream_next(struct session *s, struct change_stream *c, struct change_line *out,
                       struct fail *f)
{
    *out = (struct change_line){.kind = LINE_SYNC};

    int rc = c->reply.open ? read_line(s, c->deadline_ns, &out->event, f)
                           : polled_changes_next(s, &c->polled, &out->event, f);

    if (rc == 0) {
        out->kind = kind_of(&out->event);
        return 0;
    }
    if (f->code == V2_RAFT_INTERNAL) { /* it has no leader: another member may have one */
        f->begun = true;
        f->code = 0;
    }
    f->index = c->index;
    if (f->begun)
        client_turn(&s->client);
    change_stream_close(s, c);
    return rc;
}

void change_stream_close(struct session *s, struct change_stream *c)
{
    if (c->reply.open)
        http_close(s->client.http);
    http_reply_fini(&c->reply);
    polled_changes_fini(&c->polled);
    c->open = false;
}
