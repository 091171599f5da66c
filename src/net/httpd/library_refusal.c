/* library_refusal: requests that libmicrohttpd refuses by itself: heads that fill its buffer or
 * that it cannot read, and bad chunks. It answers with a page of HTML that helps nobody, and tells
 * nobody but its logger: so the log is searched for it. */
#include "net/httpd/httpd_priv.h"

#include <string.h>

/* Connections, of all searches of a worker: one of libmicrohttpd's may take a microsecond. Beyond
 * that its own page is good enough for a flood of unreadable requests. */
#define SEARCHED_A_SECOND 100000

static bool is_too_long(unsigned status)
{
    return status == MHD_HTTP_URI_TOO_LONG || status == MHD_HTTP_REQUEST_HEADER_FIELDS_TOO_LARGE;
}

/* Has libmicrohttpd just read a part of a request that it may refuse with STATUS? */
static bool may_be_refused(const struct httpd_conn *c, unsigned status)
{
    bool in_body = c->stage == HTTPD_BODY;
    uint64_t least = 1;

    if (c->direct || c->suspended || c->stage == HTTPD_WHOLE || c->lingers)
        return false; /* the last one: it was refused already */
    if (in_body ? is_too_long(status) || !conn_is_chunked(c)
                : is_too_long(status) &&
                      c->stage != (status == MHD_HTTP_URI_TOO_LONG ? HTTPD_IDLE : HTTPD_HEAD))
        return false;
    if (is_too_long(status) && c->tls == NULL)
        least += c->worker->server->conf.head_bytes;

    uint64_t read = conn_input_read(c);

    return read != c->read_seen && (in_body || read >= c->read_before + least);
}

void library_refusal_look(struct httpd_conn *c)
{
    if (!c->direct && c->mhd != NULL && !c->suspended)
        c->read_seen = conn_input_read(c);
}

/* The message does not say whom it is about. Of several that could be meant it is none; the next
 * search leaves out those that have sent nothing since. */
static struct httpd_conn *find(const struct httpd_daemon *d, unsigned status)
{
    struct httpd_conn *found = NULL;

    LIST_FOREACH (at, &d->worker->conns) {
        struct httpd_conn *c = CP_CONTAINER_OF(at, struct httpd_conn, place);

        d->worker->searched++;
        if (c->daemon != d || !may_be_refused(c, status))
            continue;
        if (found != NULL) {
            library_refusal_look(found);
            library_refusal_look(c);
            return NULL;
        }
        found = c;
    }
    return found;
}

static void answer(struct httpd_conn *c, unsigned status)
{
    const struct httpd_service *service = c->worker->server->conf.service;
    /* Go's words, which has some of its own. */
    static const struct {
        unsigned status;
        const char *text;
    } known[] = {
        {MHD_HTTP_CONTENT_TOO_LARGE, "413 Request Entity Too Large"},
        {MHD_HTTP_URI_TOO_LONG, "414 URI Too Long"},
        {MHD_HTTP_REQUEST_HEADER_FIELDS_TOO_LARGE, "431 Request Header Fields Too Large"},
        {MHD_HTTP_INTERNAL_SERVER_ERROR, "500 Internal Server Error"},
        {MHD_HTTP_NOT_IMPLEMENTED, "501 Not Implemented"},
        {MHD_HTTP_HTTP_VERSION_NOT_SUPPORTED, "505 HTTP Version Not Supported"},
    };
    const char *text = "400 Bad Request";

    if (is_too_long(status) && service->on_overlong != NULL) {
        service->on_overlong(c, (int)status);
        return;
    }
    for (size_t i = 0; i < CP_COUNT(known); i++) {
        if (known[i].status == status)
            text = known[i].text;
    }
    httpd_refuse_past(c, text, "");
}

void library_refusal_find(struct httpd_daemon *d, const char *fmt, va_list args)
{
    struct httpd_worker *w = d->worker;

    if (strncmp(fmt, "Error processing request (HTTP response code is %u", 50) != 0)
        return;

    va_list copy;
    va_copy(copy, args);
    unsigned status = va_arg(copy, unsigned);
    va_end(copy);
    if (w->searched_s != w->now_s)
        w->searched = 0;
    w->searched_s = w->now_s;
    if (w->searched >= SEARCHED_A_SECOND)
        return;

    struct httpd_conn *c = find(d, status);

    if (c == NULL)
        return;
    answer(c, status);
    if (c->tls != NULL)
        tls_visit_bye(c->tls);
    shutdown(c->fd, SHUT_WR); /* the page finds no way out */
}
