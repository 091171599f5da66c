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

/* The data of an SRV record has a priority, a weight, a port, and then the target. */
#define SRV_PORT_AT   (2 * NS_INT16SZ)
#define SRV_TARGET_AT (3 * NS_INT16SZ)

static bool read_service(const ns_msg *answer, const ns_rr *record, struct dns_service *s)
{
    const unsigned char *data = ns_rr_rdata(*record);

    if (ns_rr_rdlen(*record) <= SRV_TARGET_AT)
        return false;
    s->port = ns_get16(data + SRV_PORT_AT);
    return dn_expand(ns_msg_base(*answer), data + ns_rr_rdlen(*record), data + SRV_TARGET_AT,
                     s->host, sizeof(s->host)) >= 0;
}

/* ns_initparse refuses a whole response for damage after its answers, such as the padding or the
 * wrong counts that some forwarders leave. So this cuts it there, and returns the new length. */
static int keep_only_answers(unsigned char *bytes, int len)
{
    if (len < NS_HFIXEDSZ)
        return len;

    const unsigned char *body = bytes + NS_HFIXEDSZ, *end = bytes + len;
    HEADER head;

    memcpy(&head, bytes, NS_HFIXEDSZ);
    head.nscount = head.arcount = 0;
    memcpy(bytes, &head, NS_HFIXEDSZ);

    int questions = ns_skiprr(body, end, ns_s_qd, ntohs(head.qdcount));
    int answers =
        questions < 0 ? -1 : ns_skiprr(body + questions, end, ns_s_an, ntohs(head.ancount));

    return answers < 0 ? len : NS_HFIXEDSZ + questions + answers;
}

static int read_answer(const unsigned char *bytes, int len, struct dns_service **out, unsigned *n)
{
    ns_msg answer;
    ns_rr record;

    if (ns_initparse(bytes, len, &answer) != 0)
        return ERR_MALFORMED;
    for (int i = 0; i < ns_msg_count(answer, ns_s_an); i++) {
        if (ns_parserr(&answer, ns_s_an, i, &record) != 0)
            return ERR_MALFORMED;
        if (ns_rr_type(record) != ns_t_srv)
            continue;
        *out = mem_realloc(*out, (*n + 1) * sizeof(**out));
        if (!read_service(&answer, &record, &(*out)[*n]))
            return ERR_MALFORMED;
        /* The target "." says that there is no such service (RFC 2782). */
        *n += (*out)[*n].host[0] != '\0';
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
    int rv = read_answer(answer, keep_only_answers(answer, bytes), out, n);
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
