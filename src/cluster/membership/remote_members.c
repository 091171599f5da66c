#include "cluster/membership/remote_members.h"

#include "base/json/gojson_object.h"
#include "base/shell_word.h"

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

/* ---- searching ---- */

const struct command_member *remote_members_find(const struct remote_members *r, uint64_t id)
{
    for (unsigned i = 0; i < r->n; i++)
        if (r->m[i].id == id)
            return &r->m[i];
    return NULL;
}

bool remote_members_have_address(const struct remote_members *r, const struct span *urls,
                                 unsigned n)
{
    for (const struct command_member *m = r->m; m < r->m + r->n; m++)
        for (unsigned i = 0; i < n; i++)
            if (initial_cluster_has_address(m->peer_urls, m->n_peer_urls, urls[i]))
                return true;
    return false;
}

/* ---- judging ---- */

static int bootstrapped(int code, uint64_t id, struct span name, struct err *e)
{
    return err_set(e, code,
                   "member %" PRIx64 " has already been bootstrapped, but its data directory is "
                   "empty. Check --data-dir and its disk first. If it has lost its data, it could "
                   "vote twice, so run on another member: copse member remove %" PRIx64
                   ", then copse member add %.*s "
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
    const struct command_member *m = remote_members_find(r, self->id);
    if (m == NULL)
        return err_set(e, ERR_USAGE,
                       "member %" PRIx64 " was removed from cluster %" PRIx64
                       " (says %.*s), which is permanent: to come back as another member: copse "
                       "member add %.*s URL there, and start with --initial-cluster-state=existing",
                       self->id, r->cluster_id, (int)from.len, from.ptr, (int)self->name.len,
                       self->name.ptr);
    return m->n_client_urls > 0 ? bootstrapped(ERR_USAGE, self->id, self->name, e) : 0;
}

void remote_members_advise_add(struct buf *out, const struct remote_members *r, struct span from,
                               const struct founder *self)
{
    struct span endpoint = SPAN("http://HOST:PORT");
    for (const struct command_member *m = r->m; m < r->m + r->n; m++)
        for (unsigned i = 0; m->n_client_urls > 0 && i < m->n_peer_urls; i++)
            if (r->n == 1 || initial_cluster_same_address(m->peer_urls[i], from))
                endpoint = m->client_urls[0];
    buf_lit(out, "copse member add ");
    shell_word(out, self->name);
    buf_char(out, ' ');
    shell_word(out, self->peer_urls[0]);
    buf_lit(out, " --endpoints ");
    shell_word(out, endpoint);
}

int remote_members_may_join(const struct remote_members *r, struct span from,
                            const struct founder *self, uint64_t log_of, uint64_t *id,
                            struct err *e)
{
    const struct command_member *own = NULL;
    /* The cluster may list one URL in two spellings. Then this member's own spelling wins. */
    for (const struct command_member *m = r->m; m < r->m + r->n; m++)
        if (initial_cluster_same_urls(self->peer_urls, self->n_peer_urls, m->peer_urls,
                                      m->n_peer_urls) &&
            (own == NULL || span_eq(m->peer_urls[0], self->peer_urls[0])))
            own = m;
    if (own == NULL) {
        struct buf command = {0};
        remote_members_advise_add(&command, r, from, self);
        int rv = err_set(e, ERR_NOT_FOUND,
                         "%.*s has not been added to cluster %" PRIx64 " (says %.*s): on that "
                         "member: %s",
                         (int)self->name.len, self->name.ptr, r->cluster_id, (int)from.len, from.ptr,
                         buf_cstr(&command));
        buf_fini(&command);
        return rv;
    }
    *id = own->id;
    /* Let in before: the cluster may have changed since, or who answers may be behind. */
    if (own->id == log_of)
        return 0;
    return own->n_client_urls > 0 ? bootstrapped(ERR_FOREIGN, own->id, self->name, e) : 0;
}

int remote_members_first_to_join(const struct remote_answer *said, unsigned n,
                                 const struct founder *self, uint64_t log_of, uint64_t *id,
                                 struct err *e)
{
    int first = -1, refusal = 0;
    CP_ASSERT(n > 0);
    for (unsigned i = 0; i < n; i++) {
        struct err why;
        uint64_t own_id = 0;
        int rv = remote_members_may_join(said[i].remote, said[i].from, self, log_of, &own_id, &why);
        if (rv != 0) {
            if (refusal == 0 || (refusal == ERR_NOT_FOUND && rv == ERR_FOREIGN))
                refusal = err_set(e, rv, "%s", why.text);
        } else if (first < 0) {
            first = (int)i;
            *id = own_id;
        } else if (said[i].remote->cluster_id != said[first].remote->cluster_id) {
            return err_set(e, ERR_FOREIGN,
                           "%.*s and %.*s belong to different clusters, and both have added this "
                           "member: name only members of the cluster that it is to join",
                           (int)said[first].from.len, said[first].from.ptr, (int)said[i].from.len,
                           said[i].from.ptr);
        }
    }
    return first >= 0 ? first : refusal;
}
