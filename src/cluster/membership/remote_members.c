#include "cluster/membership/remote_members.h"

#include "base/json/gojson_object.h"

#include <inttypes.h>

/* ---- reading ---- */

static bool read_urls(struct gojson_walk *w, struct buf *bytes, struct span *urls, unsigned *n)
{
    for (; gojson_next_item(w); (*n)++)
        if (*n == COMMAND_MEMBER_URLS ||
            !gojson_read(w, (struct gojson_field){.text = &urls[*n]}, bytes))
            return false;
    return true;
}

static bool read_member(struct gojson_walk *w, struct buf *bytes, struct command_member *m)
{
    struct gojson_walk peers = {0}, clients = {0};
    const struct gojson_field fields[] = {{"id", .number = &m->id},
                                          {"name", .text = &m->name},
                                          {"peerURLs", .list = &peers},
                                          {"clientURLs", .list = &clients},
                                          {0}};
    *m = (struct command_member){.name = SPAN("")};
    return gojson_read(w, (struct gojson_field){.object = fields}, bytes) && m->id != 0 &&
           read_urls(&peers, bytes, m->peer_urls, &m->n_peer_urls) &&
           read_urls(&clients, bytes, m->client_urls, &m->n_client_urls);
}

int remote_members_parse(struct remote_members *r, struct span body, uint64_t cluster_id,
                         struct err *e)
{
    struct gojson_walk members;
    *r = (struct remote_members){.cluster_id = cluster_id};
    bool ok = body.len <= ROSTER_BYTES_MAX &&
              gojson_parse(body, (struct gojson_field){.list = &members}, &r->bytes);
    while (ok && gojson_next_item(&members))
        ok = r->n < LIMIT_MEMBERS && read_member(&members, &r->bytes, &r->m[r->n++]);
    ok = ok && r->n > 0 && cluster_id != 0;
    if (!ok)
        remote_members_fini(r);
    return ok ? 0 : err_set(e, ERR_MALFORMED, "the response is not a list of members");
}

void remote_members_fini(struct remote_members *r)
{
    buf_fini(&r->bytes);
    *r = (struct remote_members){.n = 0};
}

/* ---- judging ---- */

static const struct command_member *find_id(const struct remote_members *r, uint64_t id)
{
    for (unsigned i = 0; i < r->n; i++)
        if (r->m[i].id == id)
            return &r->m[i];
    return NULL;
}

static int bootstrapped(uint64_t id, struct span name, struct err *e)
{
    return err_set(e, ERR_FOREIGN,
                   "member %" PRIx64 " has already been bootstrapped, but its data directory is "
                   "empty: it has lost its data and could vote twice. Put its data back; or on "
                   "another member: copse member remove %" PRIx64 ", then copse member add %.*s "
                   "URL, and start here with what that prints",
                   id, id, (int)name.len, name.ptr);
}

int remote_members_may_found(const struct remote_members *r, struct span from,
                             const struct initial_cluster *f, const struct founder *self,
                             struct err *e)
{
    if (r->cluster_id != f->cluster_id)
        return err_set(
            e, ERR_FOREIGN,
            "%.*s belongs to cluster %" PRIx64
            ", and --initial-cluster with --initial-cluster-token makes cluster %" PRIx64
            ": give all initial members the same values for both; or, to join that cluster: copse "
            "member add %.*s URL there, and start with --initial-cluster-state=existing",
            (int)from.len, from.ptr, r->cluster_id, f->cluster_id, (int)self->name.len,
            self->name.ptr);
    const struct command_member *m = find_id(r, self->id);
    if (m == NULL)
        return err_set(e, ERR_FOREIGN,
                       "member %" PRIx64 " was removed from cluster %" PRIx64
                       " (says %.*s), which is permanent: to come back as another member: copse "
                       "member add %.*s URL there, and start with --initial-cluster-state=existing",
                       self->id, r->cluster_id, (int)from.len, from.ptr, (int)self->name.len,
                       self->name.ptr);
    return m->n_client_urls > 0 ? bootstrapped(self->id, self->name, e) : 0;
}

static const struct founder *founder_of(const struct initial_cluster *f,
                                        const struct command_member *m)
{
    for (unsigned i = 0; i < f->n; i++)
        if (initial_cluster_same_urls(f->founders[i].peer_urls, f->founders[i].n_peer_urls,
                                      m->peer_urls, m->n_peer_urls))
            return &f->founders[i];
    return NULL;
}

int remote_members_may_join(const struct remote_members *r, struct span from,
                            const struct initial_cluster *f, const struct founder *self,
                            uint64_t log_of, uint64_t *id, struct err *e)
{
    const struct command_member *own = NULL, *unnamed = NULL;
    for (unsigned i = 0; i < r->n; i++) {
        const struct founder *is = founder_of(f, &r->m[i]);
        if (is == self)
            own = &r->m[i];
        if (is == NULL)
            unnamed = &r->m[i];
    }
    if (own == NULL)
        return err_set(e, ERR_FOREIGN,
                       "%.*s has not been added to cluster %" PRIx64 " (says %.*s): on one of its "
                       "members: copse member add %.*s %.*s, and start with what that prints",
                       (int)self->name.len, self->name.ptr, r->cluster_id, (int)from.len, from.ptr,
                       (int)self->name.len, self->name.ptr, (int)self->peer_urls[0].len,
                       self->peer_urls[0].ptr);
    *id = own->id;
    /* Let in before: the cluster may have changed since, or who answers may be behind. */
    if (own->id == log_of)
        return 0;
    if (own->n_client_urls > 0)
        return bootstrapped(own->id, self->name, e);
    if (unnamed != NULL)
        return err_set(e, ERR_FOREIGN,
                       "PeerURLs: no match found for existing member (%" PRIx64 ", %.*s, %.*s) in "
                       "--initial-cluster: it must name all members of the cluster, as copse "
                       "member list shows them",
                       unnamed->id, (int)unnamed->name.len, unnamed->name.ptr,
                       unnamed->n_peer_urls > 0 ? (int)unnamed->peer_urls[0].len : 0,
                       unnamed->n_peer_urls > 0 ? unnamed->peer_urls[0].ptr : "");
    if (r->n != f->n)
        return err_set(e, ERR_FOREIGN,
                       "member count is unequal: --initial-cluster names %u, the cluster has %u; "
                       "name just its members, as copse member list shows them",
                       f->n, r->n);
    return 0;
}

int remote_members_first_to_join(const struct remote_answer *said, unsigned n,
                                 const struct initial_cluster *f, const struct founder *self,
                                 uint64_t log_of, uint64_t *id, struct err *e)
{
    CP_ASSERT(n > 0);
    for (unsigned i = 0; i < n; i++)
        if (remote_members_may_join(said[i].remote, said[i].from, f, self, log_of, id,
                                    i == 0 ? e : NULL) == 0)
            return (int)i;
    return ERR_FOREIGN;
}
