#include "server/clients/request.h"

#include "base/mem.h"
#include "base/num.h"
#include "data/auth/basic.h"

struct request *request_new(struct httpd_conn *conn)
{
    struct request *k = mem_alloc(sizeof(*k));

    *k = (struct request){.conn = conn, .worker = worker_of(conn->worker)};
    client_of(conn)->request = k;
    return k;
}

bool request_count_bytes(struct request *k, size_t bytes)
{
    if (bytes == 0 && k->counted_bytes == 0)
        return true;

    struct http_server *s = k->worker->server;
    size_t room = num_min(s->conf.bodies_bytes, memory_share(s->conf.memory, SHARE_BODIES));

    /* Small bodies are not counted. With less room, fewer are small. */
    if (bytes <= room / (LIMIT_BODIES_BYTES / LIMIT_BODY_SMALL_BYTES))
        bytes = 0;
    if (bytes == k->counted_bytes)
        return true;

    size_t more = bytes - k->counted_bytes; /* or, by wrapping round, less */
    size_t others =
        atomic_fetch_add_explicit(&s->bodies, more, memory_order_relaxed) - k->counted_bytes;

    k->counted_bytes = bytes;
    return bytes == 0 || others == 0 || others + bytes <= room; /* one is always possible */
}

bool request_reserve_response(struct request *k, size_t bytes)
{
    if (bytes <= k->counted_bytes || request_count_bytes(k, bytes))
        return true;
    k->has_overdrawn = !atomic_exchange(&k->worker->server->overdrawn, true);
    return k->has_overdrawn;
}

void request_drop_body(struct request *k)
{
    if (k->body.cap == 0)
        return;
    if (span_starts(k->path_query, SPAN("/v2/auth")))
        basic_wipe(&k->body);
    buf_fini(&k->body);
}

/* Whenever its buffer grows, a body must leave room for a decoded copy. */
static bool has_room_for(struct request *k, size_t more_bytes)
{
    size_t bytes = k->body.len + more_bytes;

    return request_count_bytes(k, bytes) &&
           (bytes <= k->body.cap || memory_has_room(k->worker->server->conf.memory, 2 * bytes));
}

void request_add_body(struct request *k, struct span bytes)
{
    if (k->method != V2_M_PUT && k->method != V2_M_POST && k->method != V2_M_PATCH)
        return;
    if (k->conn->body_bytes > LIMIT_FORM_BYTES)
        k->too_large = true;
    else if (!k->crowded_out)
        k->crowded_out = !has_room_for(k, bytes.len);
    if (k->too_large || k->crowded_out) {
        request_drop_body(k);
        (void)request_count_bytes(k, 0);
    } else {
        buf_span(&k->body, bytes);
    }
}

struct span request_cert_user(const struct request *k)
{
    if (!k->worker->server->conf.cert_is_user || k->conn->tls == NULL || k->conn->tls->cn == NULL)
        return (struct span){0};
    return span_of(k->conn->tls->cn);
}

void request_abandon(struct request *k)
{
    if (k->read != NULL)
        atomic_store(&k->read->abandoned, true);
    request_drop_body(k);
    client_of(k->conn)->request = NULL;
    k->conn = NULL;
}

void request_free(struct request *k)
{
    if (k->conn != NULL)
        client_of(k->conn)->request = NULL;
    if (k->listing != NULL)
        api_listing_free(k->listing);
    memory_release(&k->piece);
    secret_free(k->secret);
    request_drop_body(k);
    (void)request_count_bytes(k, 0);
    if (k->has_overdrawn)
        atomic_store(&k->worker->server->overdrawn, false);
    buf_fini(&k->if_match);
    buf_fini(&k->if_none_match);
    mem_free(k);
}
