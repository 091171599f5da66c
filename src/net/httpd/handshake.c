/* handshake: TLS on a connection. libmicrohttpd owns the session and runs the handshake; net/tls
 * gives it the certificates and judges the client. */
#include "net/httpd/httpd_priv.h"

static ssize_t on_read(void *conn, void *out, size_t max)
{
    struct conn *c = conn;
    ssize_t n = recv(c->pub.fd, out, max, MSG_DONTWAIT);
    c->has_unread = false;
    /* Without the client's close_notify, gnutls is about to give up the session. Ours goes first.
     */
    if (n == 0)
        tls_visit_bye(c->pub.tls);
    return n;
}

static void on_open(void *conn)
{
    struct conn *c = conn;
    atomic_fetch_add_explicit(&c->loop->server->handshakes, 1, memory_order_relaxed);
    c->in_handshake = false;
    c->pub.since_s = c->loop->pub.now_s;
    c->came_ms = worker_now_ms(c->loop);
}

/* After a new key gnutls says "again", and the library takes the socket for empty. Setting this
 * option makes the kernel report what is left in it. */
static void on_new_key(void *conn)
{
    const struct conn *c = conn;
    int one = 1;
    (void)setsockopt(c->pub.fd, SOL_SOCKET, SO_RCVLOWAT, &one, sizeof(one));
}

void handshake_begin(struct conn *c)
{
    static const struct tls_visit_ops ops = {on_read, on_open, on_new_key};
    const union MHD_ConnectionInfo *info =
        MHD_get_connection_info(c->mhd, MHD_CONNECTION_INFO_GNUTLS_SESSION);
    c->in_handshake = true;
    c->pub.tls = tls_visit_begin(c->loop->server->conf.tls, info->tls_session, c->pub.fd, &ops, c);
    if (c->pub.tls == NULL)
        httpd_close(&c->pub);
}
