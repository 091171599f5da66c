#include "server/discovery/dns_members.h"

#include "base/dns.h"
#include "base/log.h"
#include "base/mem.h"
#include "base/num.h"

#include <netdb.h>
#include <netinet/in.h>
#include <stdio.h>
#include <stdlib.h>
#include <strings.h>

static const struct kind {
    const char *service, *scheme;
    bool tls;
} kinds[] = {{"_etcd-server-ssl._tcp", "https", true}, {"_etcd-server._tcp", "http", false}};

struct finding {
    const struct dns_self *self;
    struct buf *members, *own_urls;
    unsigned numbered;
    bool unsure; /* a name could not be resolved now */
};

/* ---- is it this member? ---- */

/* NULL: there is no such host, or *UNSURE. */
static struct addrinfo *resolve(const char *host, bool *unsure)
{
    struct addrinfo hints = {.ai_socktype = SOCK_STREAM}, *out = NULL;
    int rv = getaddrinfo(host, NULL, &hints, &out);
    *unsure |= rv == EAI_AGAIN;
    return rv == 0 ? out : NULL;
}

static struct span address_of(const struct addrinfo *a)
{
    if (a->ai_family == AF_INET) {
        const struct sockaddr_in *v4 = (const void *)a->ai_addr;
        return span_make(&v4->sin_addr, sizeof(v4->sin_addr));
    }
    const struct sockaddr_in6 *v6 = (const void *)a->ai_addr;
    return span_make(&v6->sin6_addr, sizeof(v6->sin6_addr));
}

static bool same_host(const char *a, const char *b, bool *unsure)
{
    if (strcasecmp(a, b) == 0)
        return true;
    struct addrinfo *of_a = resolve(a, unsure), *of_b = resolve(b, unsure);
    bool same = false;
    for (const struct addrinfo *x = of_a; x != NULL; x = x->ai_next)
        for (const struct addrinfo *y = of_b; y != NULL; y = y->ai_next)
            same |= span_eq(address_of(x), address_of(y));
    if (of_a != NULL)
        freeaddrinfo(of_a);
    if (of_b != NULL)
        freeaddrinfo(of_b);
    return same;
}

static bool is_self(struct finding *f, const struct kind *kind, const struct dns_service *record)
{
    for (unsigned i = 0; i < f->self->n_urls; i++) {
        const struct dns_own_url *url = &f->self->urls[i];
        uint64_t port;
        if (url->tls == kind->tls && num_u64(span_of(url->port), &port) && port == record->port &&
            same_host(url->host, record->host, &f->unsure))
            return true;
    }
    return false;
}

/* ---- all of them ---- */

/* A number that is not this member's name. */
static void add_number(struct finding *f, struct buf *out)
{
    char name[16];
    do
        snprintf(name, sizeof(name), "%u", f->numbered++);
    while (span_eq(span_of(name), f->self->name));
    buf_printf(out, "%s", name);
}

static void add_member(struct finding *f, const struct kind *kind, const struct dns_service *record)
{
    struct buf url = {0};
    buf_printf(&url, "%s://%s:%u", kind->scheme, record->host, record->port);
    if (f->members->len > 0)
        buf_char(f->members, ',');
    if (is_self(f, kind, record)) {
        buf_span(f->members, f->self->name);
        if (f->own_urls->len > 0)
            buf_char(f->own_urls, ',');
        buf_span(f->own_urls, buf_as_span(&url));
    } else {
        add_number(f, f->members);
    }
    buf_char(f->members, '=');
    buf_span(f->members, buf_as_span(&url));
    buf_fini(&url);
}

/* In the same order everywhere: name servers turn the records round. */
static int by_host_and_port(const void *a, const void *b)
{
    const struct dns_service *x = a, *y = b;
    int hosts = strcasecmp(x->host, y->host);
    return hosts != 0 ? hosts : (x->port > y->port) - (x->port < y->port);
}

static int look_up(struct finding *f, const struct kind *kind, const char *domain, struct err *e)
{
    char name[DNS_NAME_BYTES];
    struct dns_service *records;
    unsigned n;
    snprintf(name, sizeof(name), "%s.%s", kind->service, domain);
    int rv = dns_services(name, &records, &n);
    if (rv == ERR_NOT_FOUND)
        return 0;
    if (rv != 0)
        return err_set(e, ERR_NET, "look up the SRV records of %s: %s", name,
                       rv == ERR_NET ? "no name server answers" : "malformed answer");
    qsort(records, n, sizeof(*records), by_host_and_port);
    for (unsigned i = 0; i < n; i++)
        add_member(f, kind, &records[i]);
    mem_free(records);
    return 0;
}

/* One try; ERR_NET: the DNS has no answer now. */
static int find(struct finding *f, const char *domain, struct err *e)
{
    int with_tls = look_up(f, &kinds[0], domain, e);
    int rv = look_up(f, &kinds[1], domain, e);
    /* The name server may have come up just now, and all members must find the same records. */
    if (with_tls != 0 && rv == 0)
        rv = look_up(f, &kinds[0], domain, e);
    bool found = f->own_urls->len > 0 || (f->members->len > 0 && f->self->n_urls == 0);
    /* Some name servers refuse every name that they do not know. */
    if (found && rv != 0)
        log_warn("discovery.srv_skipped", LOG_S("reason", e->text),
                 LOG_S("do", "nothing, unless that name should have records"));
    if (found)
        return 0;
    if (rv != 0)
        return rv;
    if (f->members->len == 0)
        return err_set(e, ERR_USAGE,
                       "--discovery-srv: there are no members in the DNS: neither %s.%s nor %s.%s "
                       "has SRV records",
                       kinds[0].service, domain, kinds[1].service, domain);
    if (f->unsure)
        return err_set(e, ERR_NET, "a host name cannot be looked up");
    return err_set(e, ERR_USAGE,
                   "--discovery-srv: this member is not among those of %s: %s. Add an SRV record "
                   "for it, or correct --initial-advertise-peer-urls",
                   domain, buf_cstr(f->members));
}

int dns_members_find(const char *domain, const struct dns_self *self,
                     const struct discovery_calls *calls, struct buf *members, struct buf *own_urls,
                     struct err *e)
{
    for (unsigned pause_s = 0;;) {
        struct finding f = {.self = self, .members = members, .own_urls = own_urls};
        int rv = find(&f, domain, e);
        if (rv != ERR_NET)
            return rv;
        buf_clear(members);
        buf_clear(own_urls);
        discovery_pause(calls, &pause_s, e->text);
    }
}
