#include "cluster/engine/members/peer_addresses.h"

#include "base/mem.h"
#include "base/num.h"
#include "cluster/engine/common/conf.h"
#include "cluster/engine/common/env.h"
#include "cluster/state/state_machine.h"

struct peers {
    unsigned n;
    struct wire_peer v[WIRE_PEERS];
};

static struct wire_peer *peer_of(struct peers *peers, uint64_t id, bool add)
{
    for (unsigned i = 0; i < peers->n; i++)
        if (peers->v[i].id == id)
            return &peers->v[i];
    if (!add)
        return NULL;
    CP_ASSERT(peers->n < CP_COUNT(peers->v));
    peers->v[peers->n] = (struct wire_peer){.id = id};
    return &peers->v[peers->n++];
}

static void add_member(struct peers *peers, const struct member *m)
{
    struct command_member info;
    struct wire_peer *p = peer_of(peers, m->id, true);
    member_read(m->info, &info);
    if (info.n_peer_urls == 0)
        return;
    p->n_urls = info.n_peer_urls;
    memcpy(p->urls, info.peer_urls, p->n_urls * sizeof(p->urls[0]));
}

/* All of the table, those who were removed from it as long as they are in the configuration, and
 * whoever else is in that. After a start the table is old, and may have members that are gone. */
static void add_known(const struct peer_addresses *l, struct peers *peers)
{
    const struct known_members *known = &l->state->members;
    const struct member_table *t = &known->table;
    struct consensus_members now;
    consensus_members(l->env->consensus, &now);
    for (const struct member *m = t->m; m < t->m + t->n; m++)
        if (!member_was_removed(&known->ahead, m->id) || consensus_members_include(&now, m->id))
            add_member(peers, m);
    for (const struct member *m = t->leaving; m < t->leaving + t->n_leaving; m++)
        if (known->ahead_until == 0 || consensus_members_include(&now, m->id))
            add_member(peers, m);
    for (unsigned i = 0; i < now.n; i++)
        (void)peer_of(peers, now.m[i].id, true);
}

/* Newer than the table as long as it serves; then it is empty. */
static void add_ahead(const struct peer_addresses *l, struct peers *peers)
{
    const struct member_table *t = &l->state->members.ahead;
    for (unsigned i = 0; i < t->n; i++)
        add_member(peers, &t->m[i]);
    /* Who was removed votes until the configuration says so, and may be the one that is needed. */
    for (unsigned i = 0; i < t->n_leaving; i++)
        if (peer_of(peers, t->leaving[i].id, false) != NULL)
            add_member(peers, &t->leaving[i]);
}

/* One that joins was told of the members of now. Until it has come to its own place in the log,
 * those in its table may all have gone or moved since. */
static bool is_joining(const struct peer_addresses *l)
{
    const struct known_members *known = &l->state->members;
    const struct member_table *t = known->ahead_until != 0 ? &known->ahead : &known->table;
    return l->conf->joins && member_find(t, l->env->self) == NULL &&
           !member_was_removed(t, l->env->self);
}

/* Where the others are, as this member was told at its start, counts for those that the table does
 * not know the URLs of: before the first entries are committed, and where nothing is in the log
 * yet. */
static void add_told(const struct peer_addresses *l, struct peers *peers)
{
    bool all = peers->n == 0;
    for (unsigned i = 0; i < l->conf->n_founders; i++) {
        const struct founder *f = &l->conf->founders[i];
        struct wire_peer *p = peer_of(peers, f->id, all && peers->n < CP_COUNT(peers->v));
        if (p == NULL || p->n_urls > 0)
            continue;
        for (unsigned k = 0; k < f->n_peer_urls; k++)
            p->urls[p->n_urls++] = f->peer_urls[k];
    }
}

static bool has_url(const struct wire_peer *p, struct span url)
{
    for (unsigned i = 0; i < p->n_urls; i++)
        if (span_eq(p->urls[i], url))
            return true;
    return false;
}

static bool is_plain(const struct wire_peer *p)
{
    for (unsigned i = 0; i < p->n_urls; i++)
        if (!span_starts(p->urls[i], SPAN("http://")))
            return false;
    return true;
}

/* Never from https to http. For a member without a known URL, this member's own URLs decide. */
static void add_named(const struct named_urls *named, const struct wire_peer *self,
                      struct peers *peers)
{
    struct wire_peer *p = peer_of(peers, named->id, peers->n < CP_COUNT(peers->v));
    if (p == NULL)
        return;
    bool may_be_plain = is_plain(p->n_urls > 0 ? p : self);
    for (struct span rest = blob_span(named->urls); rest.len > 0;) {
        struct span url = span_cut(&rest, ',');
        bool is_allowed = span_starts(url, SPAN("https://")) ||
                          (span_starts(url, SPAN("http://")) && may_be_plain);
        if (is_allowed && p->n_urls < CP_COUNT(p->urls) && !has_url(p, url))
            p->urls[p->n_urls++] = url;
    }
}

/* Forgets what the table knows by now, and what the member ID has named. */
static void forget_named(struct peer_addresses *l, uint64_t id)
{
    for (unsigned i = l->n_named; i-- > 0;) {
        if (l->named[i].id != id && l->named[i].index > l->state->index)
            continue;
        blob_unref(l->named[i].urls);
        l->named[i] = l->named[--l->n_named];
        l->again = true;
    }
}

void peer_addresses_hear(struct peer_addresses *l, uint64_t id, uint64_t index, struct span urls)
{
    forget_named(l, id);
    if (index <= l->state->index || l->n_named == CP_COUNT(l->named))
        return;
    l->named[l->n_named++] = (struct named_urls){id, index, blob_copy(urls)};
    l->again = true;
}

void peer_addresses_turn(struct peer_addresses *l)
{
    const struct wire *wire = l->env->wire;
    forget_named(l, 0);
    if (wire == NULL || (l->changes == l->state->members.changes && !l->again))
        return;
    struct peers *peers = mem_zalloc(sizeof(*peers));
    l->changes = l->state->members.changes;
    l->again = false;
    if (!is_joining(l)) {
        add_known(l, peers);
        add_ahead(l, peers);
    }
    const struct wire_peer *listed = peer_of(peers, l->env->self, false);
    const struct wire_peer self = listed != NULL ? *listed : (struct wire_peer){.n_urls = 0};
    if (wire->introduce != NULL)
        wire->introduce(wire->ctx, &self, num_max(l->state->index, l->state->members.ahead_until));
    add_told(l, peers);
    for (unsigned i = 0; i < l->n_named; i++)
        add_named(&l->named[i], &self, peers);
    for (unsigned i = 0; i < peers->n; i++)
        if (peers->v[i].id == l->env->self)
            peers->v[i] = peers->v[--peers->n];
    wire->peers(wire->ctx, peers->v, peers->n);
    mem_free(peers);
}

void peer_addresses_reconnect(struct peer_addresses *l)
{
    l->env->wire->peers(l->env->wire->ctx, NULL, 0);
    l->again = true;
}

void peer_addresses_fini(struct peer_addresses *l)
{
    while (l->n_named > 0)
        blob_unref(l->named[--l->n_named].urls);
}
