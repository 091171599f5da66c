/* library_refusal: requests that libmicrohttpd refuses by itself: heads that fill its buffer or
 * that it cannot read, and bad chunks. It answers with a page of HTML that helps nobody, and tells
 * nobody but its logger: so the log is searched for it. */
#include "net/httpd/mhd_priv.h"

#include <string.h>

/* Connections, of all searches of a worker: one of libmicrohttpd's may take a microsecond. Beyond
 * that its own page is good enough for a flood of unreadable requests. */
#define SEARCHED_A_SECOND 100000

static bool is_too_long(unsigned status)
{
    return status == MHD_HTTP_URI_TOO_LONG || status == MHD_HTTP_REQUEST_HEADER_FIELDS_TOO_LARGE;
}

/* Has libmicrohttpd just read a part of a request that it may refuse with STATUS? */
static bool may_be_refused(const struct conn *c, unsigned status)
{
    bool in_body = c->pub.stage == HTTPD_BODY;
    uint64_t least = 1;

    if (c->library.suspended || c->pub.stage >= HTTPD_WAITING || c->lingers)
        return false; /* the last one: it was refused already */
    if (in_body ? is_too_long(status) || !library_is_chunked(c)
                : is_too_long(status) &&
                      c->pub.stage != (status == MHD_HTTP_URI_TOO_LONG ? HTTPD_IDLE : HTTPD_HEAD))
        return false;
    if (is_too_long(status))
        least += c->loop->server->conf.head_bytes;

    uint64_t read = library_input_read(c);

    return read != c->library.read_seen && (in_body || read >= c->library.read_before + least);
}

/* The message does not say whom it is about. Of several that could be meant it is none; the next
 * search leaves out those that have sent nothing since. */
static struct conn *find(const struct httpd_daemon *d, unsigned status)
{
    struct conn *found = NULL;

    LIST_FOREACH (at, &d->worker->pub.conns) {
        struct conn *c = CP_CONTAINER_OF(at, struct conn, pub.place);

        d->worker->searched++;
        if (c->ops != &library_ops || !may_be_refused(c, status))
            continue;
        if (found != NULL) {
            library_ops.tick(found);
            library_ops.tick(c);
            return NULL;
        }
        found = c;
    }
    return found;
}

void library_refusal_find(struct httpd_daemon *d, const char *fmt, va_list args)
{
    struct loop *w = d->worker;

    if (strncmp(fmt, "Error processing request (HTTP response code is %u", 50) != 0)
        return;

    va_list copy;
    va_copy(copy, args);
    unsigned status = va_arg(copy, unsigned);
    va_end(copy);
    if (status == MHD_HTTP_HTTP_VERSION_NOT_SUPPORTED) /* as for the preface of HTTP/2 */
        log_seldom(LOG_WARN, "http.version",
                   LOG_S("reason", "a client does not speak HTTP/1. Clients of etcd v3 speak "
                                   "HTTP/2, and copse serves only the v2 API"),
                   LOG_S("do", "use copse as the client, or etcdctl with ETCDCTL_API=2"));
    if (w->searched_s != w->pub.now_s)
        w->searched = 0;
    w->searched_s = w->pub.now_s;
    if (w->searched >= SEARCHED_A_SECOND)
        return;

    struct conn *c = find(d, status);

    if (c != NULL)
        httpd_refuse(&c->pub, (int)status, ""); /* the page finds no way out afterwards */
}
