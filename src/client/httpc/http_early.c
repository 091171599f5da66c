/* http_early: a server may refuse a large request without reading it, and close the connection. If
 * libcurl writes at that moment, it fails without a look at the response. The kernel still has
 * that, so we read it before the socket is closed. With TLS we could not, and ask first instead.
 * If libcurl has already read a part of the status line, the user sees only the failed write. */
#include "base/num.h"
#include "client/httpc/http_priv.h"

#include <netinet/in.h>
#include <sys/socket.h>

#define UNREAD_BYTES 16384
#define ASK_BYTES    65536 /* a smaller request leaves before a response can come */

static int local_port(int fd)
{
    struct sockaddr_in6 address = {0}; /* the port of IPv4 is at the same place */
    socklen_t bytes = sizeof(address);

    return getsockname(fd, (struct sockaddr *)&address, &bytes) == 0 ? ntohs(address.sin6_port)
                                                                     : -1;
}

void http_early_save_unread(struct http *h, int fd)
{
    LIST_FOREACH (at, &h->uploads) {
        struct http_transfer *t = CP_CONTAINER_OF(at, struct http_transfer, upload);

        if (t->local_port != local_port(fd))
            continue;
        buf_reserve(&t->unread, UNREAD_BYTES);

        ssize_t bytes = recv(fd, t->unread.ptr, UNREAD_BYTES, MSG_DONTWAIT);

        t->unread.len = bytes > 0 ? (size_t)bytes : 0;
    }
}

void http_early_begin(struct http_transfer *t, const struct http_call *call)
{
    bool is_tls = strncasecmp(call->url, "https:", 6) == 0;
    bool asks = is_tls && call->body_bytes > ASK_BYTES;

    t->headers = curl_slist_append(t->headers, asks ? "Expect: 100-continue" : "Expect:");
    t->local_port = 0;
    list_init(&t->upload);
    if (call->body != NULL && !is_tls)
        list_add_tail(&t->http->uploads, &t->upload);
}

void http_early_end(struct http_transfer *t)
{
    list_del(&t->upload);
    buf_fini(&t->unread);
}

bool http_early_take_refusal(struct http_transfer *t)
{
    const struct span head_end = SPAN("\r\n\r\n");
    struct span unread = buf_as_span(&t->unread), words = unread;
    uint64_t status = (uint64_t)t->reply->status; /* libcurl may have read the first line */

    if (span_starts(span_cut(&words, ' '), SPAN("HTTP/")) &&
        !num_u64(span_cut(&words, ' '), &status))
        return false;
    if (status < 400 || status > 599)
        return false;
    t->reply->status = (int)status;

    const char *at =
        unread.len > 0 ? memmem(unread.ptr, unread.len, head_end.ptr, head_end.len) : NULL;

    if (at != NULL)
        buf_span(&t->reply->body, span_from(unread, (size_t)(at - unread.ptr) + head_end.len));
    return true;
}
