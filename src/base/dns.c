#include "base/dns.h"

#include "base/err.h"
#include "base/mem.h"
#include "base/thread.h"

#include <arpa/nameser.h>
#include <netdb.h>
#include <netinet/in.h>
#include <poll.h>
#include <resolv.h>
#include <stdbool.h>
#include <stddef.h>
#include <stdio.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#define ANSWER_BYTES 65536

_Static_assert(DNS_NAME_BYTES > NS_MAXDNAME, "room for every name");

/* An answer being read; `at` never passes `end`. */
struct reader {
    const unsigned char *start, *end, *at;
};

static bool skip(struct reader *r, size_t n)
{
    if ((size_t)(r->end - r->at) < n)
        return false;
    r->at += n;
    return true;
}

static bool read_u16(struct reader *r, unsigned *out)
{
    const unsigned char *p = r->at;
    if (!skip(r, 2))
        return false;
    *out = (unsigned)p[0] << 8 | p[1];
    return true;
}

static bool read_name(struct reader *r, char name[DNS_NAME_BYTES])
{
    int n = dn_expand(r->start, r->end, r->at, name, DNS_NAME_BYTES);
    return n >= 0 && skip(r, (size_t)n);
}

/* Header and questions; *answers is how many records follow. */
static bool read_head(struct reader *r, unsigned *answers)
{
    char name[DNS_NAME_BYTES];
    unsigned questions;
    if (!skip(r, 4) || !read_u16(r, &questions) || !read_u16(r, answers) || !skip(r, 4))
        return false;
    for (unsigned i = 0; i < questions; i++)
        if (!read_name(r, name) || !skip(r, 4))
            return false;
    return true;
}

/* One record, read to its end; *IS_SERVICE tells whether S is set. */
static bool read_record(struct reader *r, bool *is_service, struct dns_service *s)
{
    char name[DNS_NAME_BYTES];
    unsigned type, bytes;
    if (!read_name(r, name) || !read_u16(r, &type) || !skip(r, 6) || !read_u16(r, &bytes))
        return false;
    struct reader data = *r;
    *is_service = type == ns_t_srv;
    if (!skip(r, bytes))
        return false;
    data.end = r->at;
    return !*is_service ||
           (skip(&data, 4) && read_u16(&data, &s->port) && read_name(&data, s->host));
}

static int read_answer(struct reader r, struct dns_service **out, unsigned *n)
{
    unsigned answers;
    bool is_service;
    if (!read_head(&r, &answers))
        return ERR_MALFORMED;
    for (unsigned i = 0; i < answers; i++) {
        *out = mem_realloc(*out, (*n + 1) * sizeof(**out));
        if (!read_record(&r, &is_service, &(*out)[*n]))
            return ERR_MALFORMED;
        /* The target "." says that there is no such service (RFC 2782). */
        *n += is_service && (*out)[*n].host[0] != '\0';
    }
    return *n > 0 ? 0 : ERR_NOT_FOUND;
}

int dns_services(const char *name, struct dns_service **out, unsigned *n)
{
    unsigned char answer[ANSWER_BYTES];
    *out = NULL;
    *n = 0;
    int bytes = res_search(name, ns_c_in, ns_t_srv, answer, sizeof(answer));
    if (bytes < 0)
        return h_errno == HOST_NOT_FOUND || h_errno == NO_DATA ? ERR_NOT_FOUND : ERR_NET;
    int rv = read_answer((struct reader){answer, answer + bytes, answer}, out, n);
    if (rv != 0) {
        mem_free(*out);
        *out = NULL;
        *n = 0;
    }
    return rv;
}

/* A look-up cannot be cancelled, so its thread owns this, and may outlive the caller. */
struct host_check {
    int result_fd;
    char host[DNS_NAME_BYTES];
};

static void *check_host(void *argument)
{
    struct host_check *check = argument;
    struct addrinfo *all = NULL;
    int rc = getaddrinfo(check->host, NULL, &(struct addrinfo){.ai_socktype = SOCK_STREAM}, &all);

    if (rc == 0)
        freeaddrinfo(all);
    (void)send(check->result_fd, &rc, sizeof(rc), MSG_NOSIGNAL); /* fails if the caller has left */
    close(check->result_fd);
    mem_free(check);
    return NULL;
}

int dns_check_host(const char *host, int wait_ms)
{
    int ends[2], rc = EAI_AGAIN;
    pthread_t thread;

    if (socketpair(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC, 0, ends) != 0)
        return ERR_NET;

    struct host_check *check = mem_alloc(sizeof(*check));

    check->result_fd = ends[1];
    snprintf(check->host, sizeof(check->host), "%s", host);
    if (thread_start(&thread, "look-up", check_host, check, NULL) == 0) {
        pthread_detach(thread);
        if (poll(&(struct pollfd){.fd = ends[0], .events = POLLIN}, 1, wait_ms) != 1 ||
            recv(ends[0], &rc, sizeof(rc), 0) != sizeof(rc))
            rc = EAI_AGAIN;
    } else {
        close(ends[1]);
        mem_free(check);
    }
    close(ends[0]);
    if (rc == EAI_NONAME || rc == EAI_NODATA)
        return ERR_NOT_FOUND;
    return rc == 0 ? 0 : ERR_NET;
}

void dns_add_server(struct buf *out)
{
    char line[256], address[64] = "127.0.0.1";
    FILE *f = fopen("/etc/resolv.conf", "re");

    while (f != NULL && fgets(line, sizeof(line), f) != NULL) {
        if (sscanf(line, "nameserver %63s", address) == 1)
            break;
    }
    if (f != NULL)
        fclose(f);
    buf_printf(out, strchr(address, ':') != NULL ? "[%s]:53" : "%s:53", address);
}
