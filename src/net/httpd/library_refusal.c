/* library_refusal: clients that libmicrohttpd refuses by itself. It ends a failed handshake without
 * an alert. It answers a head that fills its buffer, one that it cannot read, or a bad chunk with a
 * page of HTML that helps nobody. It tells only its logger, just before, and does not say whom it
 * means. So we look for the one connection that has just been read. */
#include "net/httpd/httpd_priv.h"

#include <linux/sockios.h>
#include <linux/tcp.h>
#include <sys/ioctl.h>

/* What libmicrohttpd has taken from the socket. */
static uint64_t read_bytes(const struct conn *c)
{
    struct tcp_info info;
    socklen_t len = sizeof(info);
    int waiting;

    if (getsockopt(c->pub.fd, IPPROTO_TCP, TCP_INFO, &info, &len) < 0 ||
        ioctl(c->pub.fd, SIOCINQ, &waiting) < 0 ||
        len < offsetof(struct tcp_info, tcpi_bytes_received) + sizeof(info.tcpi_bytes_received))
        return 0;
    return (uint64_t)info.tcpi_bytes_received - (uint64_t)waiting;
}

void library_refusal_count_request(struct conn *c)
{
    const union MHD_ConnectionInfo *head =
        MHD_get_connection_info(c->mhd, MHD_CONNECTION_INFO_REQUEST_HEADER_SIZE);

    c->read_seen = 0;
    c->had_chunks = c->had_chunks || c->has_chunks;
    if (c->pub.tls == NULL && !c->had_chunks) {
        c->read_before += (head != NULL ? head->header_size : 0) + c->pub.body_bytes;
        return;
    }
    /* Nothing tells whether the library has the next request. If so, it parses that right now. */
    c->daemon->last_seen = c;
    if (c->pub.tls != NULL)
        c->has_tls_input = tls_visit_has_input(c->pub.tls);
    else
        c->read_before = read_bytes(c);
}

void library_refusal_tick(struct conn *c)
{
    if (c->pub.tls == NULL && !c->suspended &&
        (c->pub.stage == HTTPD_HEAD || c->pub.stage == HTTPD_BODY))
        c->read_seen = read_bytes(c);
}

static bool is_too_long(unsigned status)
{
    return status == MHD_HTTP_URI_TOO_LONG || status == MHD_HTTP_REQUEST_HEADER_FIELDS_TOO_LARGE;
}

/* Has libmicrohttpd just read a part of a request that it may refuse with STATUS? */
static bool may_be_refused(const struct conn *c, unsigned status)
{
    bool in_body = c->pub.stage == HTTPD_BODY;
    uint64_t least = 1;

    if (c->suspended || c->in_handshake || c->pub.stage >= HTTPD_WAITING || c->lingers)
        return false; /* the last one: it was refused already */
    if (in_body ? is_too_long(status) || !c->has_chunks
                : is_too_long(status) &&
                      c->pub.stage != (status == MHD_HTTP_URI_TOO_LONG ? HTTPD_IDLE : HTTPD_HEAD))
        return false;
    if (c == c->daemon->last_seen)
        return true;
    if (c->pub.tls != NULL)
        return c->has_tls_input;
    if (is_too_long(status))
        least += c->loop->server->conf.head_bytes;

    uint64_t read = read_bytes(c);

    return read != c->read_seen && (in_body || read >= c->read_before + least);
}

/* Of several that could be meant it is none; the next search leaves out those that have sent
 * nothing since. */
static struct conn *find(const struct httpd_daemon *d, unsigned status)
{
    struct conn *found = NULL;

    LIST_FOREACH (at, &d->conns) {
        struct conn *c = CP_CONTAINER_OF(at, struct conn, in_daemon);

        if (!may_be_refused(c, status))
            continue;
        if (found != NULL) {
            found->read_seen = read_bytes(found);
            c->read_seen = read_bytes(c);
            return NULL;
        }
        found = c;
    }
    return found;
}

static void refuse_request(struct httpd_daemon *d, unsigned status)
{
    struct conn *c = find(d, status);

    if (status == MHD_HTTP_HTTP_VERSION_NOT_SUPPORTED) /* as for the preface of HTTP/2 */
        log_seldom(LOG_WARN, "http.version",
                   LOG_S("reason", "a client does not speak HTTP/1. Clients of etcd v3 speak "
                                   "HTTP/2, and copse serves only the v2 API"),
                   LOG_S("do", "use copse as the client, or etcdctl with ETCDCTL_API=2"));
    if (c != NULL)
        httpd_refuse(&c->pub, (int)status, ""); /* the page finds no way out afterwards */
}

void library_refusal_find(struct httpd_daemon *d, const char *fmt, va_list args)
{
    struct span text = span_of(fmt);
    struct conn *c = d->last_seen;

    if (span_starts(text, SPAN("Error processing request (HTTP response code is %u"))) {
        va_list copy;

        va_copy(copy, args);
        refuse_request(d, va_arg(copy, unsigned));
        va_end(copy);
    } else if (span_starts(text, SPAN("Error: received handshake message out of context")) &&
               c != NULL && c->in_handshake && c->has_tls_input) {
        tls_visit_send_alert(c->pub.tls);
        c->lingers = !c->is_refused;
    }
}
