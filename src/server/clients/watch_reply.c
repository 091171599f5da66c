#include "server/clients/watch_reply.h"

#include "api/watch/watch_lines.h"
#include "server/clients/client_watch.h"
#include "server/clients/reply.h"
#include "server/clients/watch_socket.h"

#include <string.h>

#define BLOCK 1024 /* comes with each response; chunks may be as large as the connection's pool */

bool watch_reply_takes_events(const struct request *k)
{
    static const char type[] = "text/event-stream";

    return k->accept.len > 0 && span_starts(k->path_query, SPAN("/v2/watch")) &&
           memmem(k->accept.ptr, k->accept.len, type, sizeof(type) - 1) != NULL;
}

/* A body of unknown length ends for a client of HTTP/1.0 by closing. */
static ssize_t end_of_body(struct request *k)
{
    httpd_response_ends(&k->conn, k->http10);
    return MHD_CONTENT_READER_END_OF_STREAM;
}

/* One line a chunk, as v2: some clients take a chunk for a document. */
static ssize_t take_bytes(struct client_watch *s, char *out, size_t max)
{
    struct span json = event_json(watch_queue_at(&s->stream.queue, 0));
    size_t n = json.len - s->sent < max ? json.len - s->sent : max;

    memcpy(out, json.ptr + s->sent, n);
    s->sent += n;
    return (ssize_t)n;
}

/* libmicrohttpd wants more. */
static ssize_t read_body(void *request, uint64_t pos, char *out, size_t max)
{
    struct request *k = request;
    struct client_watch *s = k->watch;

    (void)pos;
    if (s == NULL)
        return end_of_body(k);
    s->asked = s->worker->loop.passes;
    client_watches_judge(s->worker); /* events that have waited may be forbidden by now */
    if (s->sent > 0 && s->sent == event_json(watch_queue_at(&s->stream.queue, 0)).len &&
        client_watch_sent(s)) {
        client_watch_let_go(s);
        return end_of_body(k);
    }
    /* Better without libmicrohttpd, if that can be. */
    if (watch_socket_take(s))
        return MHD_CONTENT_READER_END_WITH_ERROR; /* closes its descriptor, not the connection */
    if (s->stream.queue.n == 0 && !client_watch_fill(s)) {
        if (s->stream.broken) {
            httpd_response_ends(&k->conn, true);
            return MHD_CONTENT_READER_END_WITH_ERROR;
        }
        if (!k->hangup_looked_for)
            httpd_watch_hangup(&k->conn);
        k->hangup_looked_for = true;
        httpd_suspend(&k->conn);
        return 0;
    }
    if (watch_line_is_end(watch_queue_at(&s->stream.queue, 0))) {
        client_watch_let_go(s);
        return end_of_body(k);
    }
    return take_bytes(s, out, max);
}

enum MHD_Result watch_reply(struct request *k)
{
    struct client_watch *s = k->watch;
    struct api_reply r = {0};

    if (k->refused) {
        client_watch_let_go(s);
        return reply_too_many(k, WATCH_TOO_MANY);
    }
    if (!api_watch_head(&s->stream.head, &s->stream.spec, &r)) {
        if (s->stream.head.cause != NULL && strcmp(s->stream.head.cause, WATCH_TOO_MANY) == 0)
            reply_try_later(&r);
        client_watch_let_go(s);
        return reply_send(k, &r);
    }
    if (!s->stream.spec.stream && s->stream.queue.n > 0 &&
        !watch_line_is_end(watch_queue_at(&s->stream.queue, 0))) {
        /* The history had it: head, event and end leave together. */
        r.event = watch_queue_take(&s->stream.queue);
        client_watch_let_go(s);
        return reply_send_chunked(k, &r);
    }
    s->asked = s->worker->loop.passes;
    return reply_send_pieces(k, &r, MHD_SIZE_UNKNOWN, read_body, BLOCK, REQUEST_STREAMING);
}
