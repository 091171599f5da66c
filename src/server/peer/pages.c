/* pages: what etcd's members tell each other in plain JSON, and everybody who asks. This thread has
 * no reader slot in the store, so it must not call api_handle. */
#include "base/proto/compat.h"
#include "server/peer/incoming_request.h"
#include "server/peer/protocol.h"

#include <inttypes.h>
#include <stdio.h>

#define TEXT "Content-Type: text/plain; charset=utf-8\r\nX-Content-Type-Options: nosniff\r\n"
#define JSON "Content-Type: application/json\r\n"

static void respond(struct incoming_request *v, int status, const char *headers, struct span text)
{
    const struct httpd_response r = {.status = status, .headers = httpd_headers(&v->conn)};
    struct buf body = {0};

    buf_span(r.headers, span_of(headers));
    buf_span(&body, text);
    httpd_respond(&v->conn, &r, httpd_bytes_of(&body));
}

void incoming_request_reply(struct incoming_request *v, int status, const char *text)
{
    respond(v, status, TEXT, span_of(text));
}

static void send_members(struct incoming_request *v)
{
    struct buf b = {0};
    char headers[80];

    snprintf(headers, sizeof(headers), JSON "X-Etcd-Cluster-Id: %" PRIx64 "\r\n",
             server_of(v)->conf->cluster_id);
    api_members_for_peers(server_of(v)->api->engine, &b);
    respond(v, 200, headers, buf_as_span(&b));
    buf_fini(&b);
}

void incoming_request_page(struct incoming_request *v)
{
    bool members = span_eq(v->path, SPAN("/members"));

    if (span_eq(v->path, SPAN(PROTOCOL_STREAM)) || span_eq(v->path, SPAN(PROTOCOL_SNAPSHOT)))
        respond(v, PROTOCOL_GET_STATUS, "Allow: POST\r\n" TEXT, SPAN("Method Not Allowed\n"));
    else if (!members && !span_eq(v->path, SPAN("/version")))
        respond(v, 404, TEXT, SPAN("404 page not found\n"));
    else if (!v->is_get)
        respond(v, 405, "Allow: GET\r\n" TEXT, SPAN("Method Not Allowed\n"));
    else if (members)
        send_members(v);
    else
        respond(v, 200, JSON, SPAN(COMPAT_VERSION_JSON));
}
