#include "service/peers.h"

#include "base/clock.h"
#include "base/mem.h"
#include "server/serve/secure.h"

#include <errno.h>

bool peers_have(const struct peers *p, struct span url)
{
    return initial_cluster_has_address(p->urls, p->n, url);
}

bool peers_is_own(const struct host *h, struct span url)
{
    return initial_cluster_has_address(h->options.advertise_peer.text, h->options.advertise_peer.n,
                                       url);
}

void peers_add(struct peers *p, struct span url)
{
    if (p->n < LIMIT_MEMBERS && !peers_have(p, url))
        p->urls[p->n++] = url;
}

void peers_add_other(struct peers *p, const struct host *h, struct span url)
{
    if (!peers_is_own(h, url))
        peers_add(p, url);
}

void peers_add_members(struct peers *p, const struct remote_members *members)
{
    for (const struct command_member *m = members->m; m < members->m + members->n; m++)
        if (m->n_peer_urls > 0)
            peers_add(p, m->peer_urls[0]);
}

void peers_add_other_members(struct peers *p, const struct host *h,
                             const struct remote_members *members)
{
    for (const struct command_member *m = members->m; m < members->m + members->n; m++)
        if (m->n_peer_urls > 0)
            peers_add_other(p, h, m->peer_urls[0]);
}

void peers_add_join(struct peers *p, const struct host *h)
{
    for (unsigned i = 0; i < h->options.join_peers.n; i++)
        peers_add_other(p, h, h->options.join_peers.text[i]);
}

void peers_print(const struct peers *p, struct buf *out)
{
    for (unsigned i = 0; i < p->n; i++) {
        buf_add(out, ",", i > 0);
        buf_span(out, p->urls[i]);
    }
}

int peers_read(struct peers *p, struct host *h, const char *hosts, struct options *storage)
{
    char *flag = mem_printf("--join=%s", hosts);
    int rv = host_read_options(h, &h->process, flag, storage);

    mem_free(flag);
    if (rv != 0)
        return err_wrap(&h->err, "write the hosts as for the server's --join");
    for (unsigned i = 0; i < storage->join_peers.n; i++)
        peers_add(p, storage->join_peers.text[i]);
    return 0;
}

/* The settings name the files of the certificates, so only the service's user opens them. */
static int ask(struct host *h, const struct founder *who, unsigned n, struct join_answer *out)
{
    const struct founder *asked[LIMIT_MEMBERS] = {NULL};
    const struct peer_trust trust = secure_trust(&h->options);
    int rv = service_user_enter(&h->user, &h->err);

    for (unsigned i = 0; i < n; i++)
        asked[i] = &who[i];
    if (rv == 0)
        join_ask(asked, n, &trust, out);
    service_user_leave(&h->user);
    return rv;
}

int peers_ask(struct peers *p, struct host *h)
{
    struct founder who[LIMIT_MEMBERS];

    peers_fini(p);
    p->answers = mem_zalloc(LIMIT_MEMBERS * sizeof(*p->answers));
    for (unsigned i = 0; i < p->n; i++)
        who[i] = (struct founder){.n_peer_urls = 1, .peer_urls = &p->urls[i]};
    return ask(h, who, p->n, p->answers);
}

int peers_refuse_unclear(const struct peers *p, unsigned i, struct host *h)
{
    HOST_REFUSE(h, "a server responds at %.*s, but cannot be asked: %s", (int)p->urls[i].len,
                p->urls[i].ptr, p->answers[i].err.text);
    return host_advise(h,
                       "Has this host the same TLS settings as that one, and a valid certificate? "
                       "If that member is to be stopped, run there: copse service disable");
}

void peers_fini(struct peers *p)
{
    for (unsigned i = 0; p->answers != NULL && i < LIMIT_MEMBERS; i++)
        remote_members_fini(&p->answers[i].remote);
    mem_free(p->answers);
    p->answers = NULL;
}

const struct command_member *peers_find_own(const struct remote_members *members,
                                            const struct host *h)
{
    const struct url_list *own = &h->options.advertise_peer;

    for (const struct command_member *m = members->m; m < members->m + members->n; m++)
        if (initial_cluster_same_urls(own->text, own->n, m->peer_urls, m->n_peer_urls))
            return m;
    return NULL;
}

unsigned peers_count_started(const struct remote_members *members)
{
    unsigned n = 0;

    for (unsigned i = 0; i < members->n; i++)
        n += members->m[i].n_client_urls > 0;
    return n;
}

/* Behind address translation, a host may not reach itself at the URL that it advertises. */
int peers_ask_self(struct host *h, struct join_answer *out)
{
    const struct span urls[] = {h->options.advertise_peer.text[0], h->options.listen_peer.text[0]};
    const struct founder self = {.n_peer_urls = CP_COUNT(urls), .peer_urls = urls};

    return ask(h, &self, 1, out);
}

int peers_wait_until_started(struct host *h, uint64_t own_id, unsigned n_members, unsigned limit_s)
{
    struct join_answer *answer = mem_zalloc(sizeof(*answer));
    uint64_t end_ms = clock_mono_ms() + limit_s * UINT64_C(1000);
    int rv;

    while ((rv = peers_ask_self(h, answer)) == 0) {
        const struct command_member *own = remote_members_find(&answer->remote, own_id);
        bool has_started = own != NULL && own->n_client_urls > 0 &&
                           peers_count_started(&answer->remote) >= n_members;

        remote_members_fini(&answer->remote);
        if (has_started)
            break;
        rv = clock_mono_ms() < end_ms ? host_pause(h) : -ETIMEDOUT;
        if (rv != 0)
            break;
    }
    if (rv == -ETIMEDOUT && answer->rv != 0)
        host_advise(h, "Its peer port cannot be asked: %s", answer->err.text);
    mem_free(answer);
    return rv;
}
