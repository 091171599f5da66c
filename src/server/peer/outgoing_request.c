#include "server/peer/outgoing_request.h"

#include "base/proto/limits.h"
#include "server/peer/peer.h"
#include "server/peer/protocol.h"

#include <inttypes.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/stat.h>

#define REPLY_BYTES  256 /* of a refusal, to be logged */
#define UPLOAD_BYTES 262144L
#define STALL_S      60L

static curl_socket_t open_socket(void *ctx, curlsocktype purpose, struct curl_sockaddr *to)
{
    struct outgoing_request *d = ctx;
    int fd = socket(to->family, to->socktype | SOCK_CLOEXEC, to->protocol);
    struct stat st;

    (void)purpose;
    if (fd >= 0 && fstat(fd, &st) == 0) {
        d->sockets[d->n_sockets % REQUEST_SOCKETS].fd = fd;
        d->sockets[d->n_sockets++ % REQUEST_SOCKETS].inode = st.st_ino;
    }
    return fd;
}

static size_t on_read(char *bytes, size_t size, size_t n, void *ctx)
{
    struct outgoing_request *d = ctx;

    /* Also called when REQUEST_ACCEPT_MS are over. */
    d->unanswered = !d->accepted;
    if (d->unanswered)
        return CURL_READFUNC_ABORT;
    return d->read(d->ctx, bytes, size * n);
}

static size_t on_header(char *bytes, size_t size, size_t n, void *ctx)
{
    static const char go_on[] = "HTTP/1.1 100";
    struct outgoing_request *d = ctx;

    if (span_starts(span_make(bytes, size * n), SPAN(go_on)))
        d->accepted = true;
    return size * n;
}

void outgoing_request_header(struct outgoing_request *d, const char *name, uint64_t value)
{
    call_header(&d->call, "%s: %" PRIx64, name, value);
}

void outgoing_request_init(struct outgoing_request *d, const struct peer_conf *by, uint64_t to,
                           const char *url, const char *path)
{
    uint64_t founding_id = by->founding_id;

    *d = (struct outgoing_request){.accepted = false};
    call_init(&d->call, &by->trust, url, path, REPLY_BYTES);
    outgoing_request_header(d, PROTOCOL_H_WIRE, PROTOCOL_VERSION);
    outgoing_request_header(d, PROTOCOL_H_CLUSTER, by->cluster_id);
    outgoing_request_header(d, PROTOCOL_H_FROM, by->member_id);
    outgoing_request_header(d, PROTOCOL_H_TO, to);
    if (founding_id != 0)
        outgoing_request_header(d, PROTOCOL_H_FOUNDING, founding_id);
    call_header(&d->call, "Content-Type: application/octet-stream");
    /* The peer's word that it wants the body; only then anything counts as sent. */
    call_header(&d->call, "Expect: 100-continue");
    curl_easy_setopt(d->call.easy, CURLOPT_CONNECTTIMEOUT_MS, REQUEST_CONNECT_MS);
    curl_easy_setopt(d->call.easy, CURLOPT_OPENSOCKETFUNCTION, open_socket);
    curl_easy_setopt(d->call.easy, CURLOPT_OPENSOCKETDATA, d);
    curl_easy_setopt(d->call.easy, CURLOPT_POST, 1L);
    curl_easy_setopt(d->call.easy, CURLOPT_EXPECT_100_TIMEOUT_MS, REQUEST_ACCEPT_MS);
    curl_easy_setopt(d->call.easy, CURLOPT_UPLOAD_BUFFERSIZE, UPLOAD_BYTES);
    curl_easy_setopt(d->call.easy, CURLOPT_READFUNCTION, on_read);
    curl_easy_setopt(d->call.easy, CURLOPT_READDATA, d);
    curl_easy_setopt(d->call.easy, CURLOPT_HEADERFUNCTION, on_header);
    curl_easy_setopt(d->call.easy, CURLOPT_HEADERDATA, d);
}

void outgoing_request_body(struct outgoing_request *d, int64_t bytes, outgoing_request_read *read,
                           void *ctx)
{
    d->read = read;
    d->ctx = ctx;
    if (bytes < 0) {
        call_header(&d->call, "Transfer-Encoding: chunked");
    } else {
        curl_easy_setopt(d->call.easy, CURLOPT_POSTFIELDSIZE_LARGE, (curl_off_t)bytes);
        /* No CALL_SILENCE_MS: it would also count the time that the peer waits for its disk. */
        curl_easy_setopt(d->call.easy, CURLOPT_SOCKOPTFUNCTION, NULL);
        /* A stream may rest, a file may not. */
        curl_easy_setopt(d->call.easy, CURLOPT_LOW_SPEED_LIMIT, (long)LIMIT_RATE);
        curl_easy_setopt(d->call.easy, CURLOPT_LOW_SPEED_TIME, STALL_S);
    }
}

void outgoing_request_init_check(struct outgoing_request *d, const struct peer_conf *by,
                                 const char *url)
{
    *d = (struct outgoing_request){.accepted = false};
    call_init(&d->call, &by->trust, url, PROTOCOL_STREAM, REPLY_BYTES);
    curl_easy_setopt(d->call.easy, CURLOPT_CONNECTTIMEOUT_MS, REQUEST_CONNECT_MS);
    curl_easy_setopt(d->call.easy, CURLOPT_TIMEOUT_MS, REQUEST_CONNECT_MS + REQUEST_ACCEPT_MS);
}

int outgoing_request_socket(const struct outgoing_request *d)
{
    for (unsigned i = 0; i < d->n_sockets && i < REQUEST_SOCKETS; i++) {
        int fd = d->sockets[i].fd;
        struct sockaddr_storage peer;
        socklen_t len = sizeof(peer);
        struct stat st;

        if (fstat(fd, &st) == 0 && st.st_ino == d->sockets[i].inode &&
            getpeername(fd, (struct sockaddr *)&peer, &len) == 0)
            return fd;
    }
    return -1;
}

/* The reply's first line, or libcurl's words. */
const char *outgoing_request_reason(struct outgoing_request *d)
{
    struct call *c = &d->call;

    if (call_status(c) != 0 && c->body.len > 0) {
        const char *text = buf_cstr(&c->body);

        c->body.ptr[strcspn(text, "\r\n")] = '\0';
        return text;
    }
    if (d->unanswered)
        return "no answer";
    if (c->result == CURLE_OK)
        return call_status(c) != 0 ? "refused without a reason" : "it closed the connection";
    return call_error(c);
}
