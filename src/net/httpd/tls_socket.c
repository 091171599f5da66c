/* tls_socket: see httpd_priv.h. The buffers of a visit have memory only while they have bytes. */
#include "net/httpd/httpd_priv.h"

#include <errno.h>

#define READ_BYTES (2 * TLS_RECORD_BYTES)

static void remove_front(struct buf *b, size_t n)
{
    struct buf rest = {0};

    if (n == 0)
        return;
    buf_span(&rest, span_from(buf_as_span(b), n));
    buf_fini(b);
    *b = rest;
}

/* A lack of memory in the kernel passes: connections try again once a second. */
static int socket_error(void)
{
    return errno == EINTR || errno == ENOBUFS ? -EAGAIN : -errno;
}

int tls_socket_read(struct tls_visit *v, int fd)
{
    char records[READ_BYTES];
    ssize_t n = 0;

    if (v->state <= TLS_OPEN)
        n = recv(fd, records, sizeof(records), MSG_DONTWAIT);
    if (n < 0)
        return socket_error();
    tls_visit_decrypt(v, span_make(records, (size_t)n));
    if (v->state == TLS_FAILED)
        return -EPROTO;
    if (n == 0 || v->state == TLS_ENDED)
        return 0;
    return (size_t)n == sizeof(records) ? 1 : -EAGAIN;
}

int tls_socket_flush(struct tls_visit *v, int fd)
{
    if (v->output.len > 0) {
        ssize_t n = send(fd, v->output.ptr, v->output.len, MSG_DONTWAIT | MSG_NOSIGNAL);

        if (n < 0)
            return v->state == TLS_FAILED ? -EPROTO : socket_error();
        remove_front(&v->output, (size_t)n);
    }
    if (v->state == TLS_FAILED)
        return -EPROTO;
    return v->output.len > 0 ? -EAGAIN : 0;
}

void tls_socket_consume(struct tls_visit *v, size_t n)
{
    remove_front(&v->input, n);
}

void tls_socket_bye(struct tls_visit *v, int fd)
{
    tls_visit_bye(v);
    (void)tls_socket_flush(v, fd); /* the socket is closed next, which says the same */
}
