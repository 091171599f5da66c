/* The list of members that a peer sends to a server that starts. It survives a round trip, and lets
 * a server without data join only as a member that has never run. */
#include "base/json/jsonw.h"
#include "cluster/membership/remote_members.h"
#include "fuzz.h"

#include <inttypes.h>

#define CLUSTER_ID 7

static void write_urls(struct buf *out, const char *name, const struct span *urls, unsigned n)
{
    CP_ASSERT(n <= COMMAND_MEMBER_URLS);
    buf_printf(out, ",\"%s\":[", name);
    for (unsigned i = 0; i < n; i++) {
        buf_add(out, ",", i > 0);
        jsonw_str(out, urls[i]);
    }
    buf_char(out, ']');
}

static void write_list(struct buf *out, const struct remote_members *r)
{
    CP_ASSERT(r->n > 0 && r->n <= LIMIT_MEMBERS);
    for (const struct command_member *m = r->m; m < r->m + r->n; m++) {
        CP_ASSERT(m->id != 0 && remote_members_find(r, m->id) != NULL);
        buf_printf(out, "%c{\"id\":%" PRIu64 ",\"name\":", m == r->m ? '[' : ',', m->id);
        jsonw_str(out, m->name);
        write_urls(out, "peerURLs", m->peer_urls, m->n_peer_urls);
        write_urls(out, "clientURLs", m->client_urls, m->n_client_urls);
        buf_char(out, '}');
    }
    buf_char(out, ']');
}

static void check_join(const struct remote_members *r)
{
    const struct span url = SPAN("http://b:2380");
    const struct founder self = {.name = SPAN("b"), .n_peer_urls = 1, .peer_urls = &url};
    struct err e;
    uint64_t id = 0;
    int rv = remote_members_may_join(r, SPAN("http://a:2380"), &self, 0, &id, &e);
    bool has_never_run = false;

    for (const struct command_member *m = r->m; m < r->m + r->n; m++) {
        has_never_run |= m->id == id && m->n_client_urls == 0;
        if (m->n_peer_urls == 1 && span_eq(m->peer_urls[0], url))
            CP_ASSERT(rv != ERR_NOT_FOUND);
    }
    if (rv == ERR_NOT_FOUND)
        return;
    CP_ASSERT(rv == ERR_FOREIGN || (rv == 0 && has_never_run));
    CP_ASSERT(remote_members_have_address(r, &url, 1));
    /* With that member's log, it may always come back. */
    CP_ASSERT(remote_members_may_join(r, url, &self, id, &id, &e) == 0);
}

int LLVMFuzzerTestOneInput(const uint8_t *bytes, size_t n)
{
    struct remote_members r;
    struct buf first = {0}, second = {0};
    struct err e;

    if (remote_members_parse(&r, span_make(bytes, n), CLUSTER_ID, &e) != 0) {
        CP_ASSERT(e.code == ERR_MALFORMED && r.n == 0);
        return 0;
    }
    check_join(&r);
    write_list(&first, &r);
    remote_members_fini(&r);
    if (first.len <= ROSTER_BYTES_MAX) {
        CP_ASSERT(remote_members_parse(&r, buf_as_span(&first), CLUSTER_ID, &e) == 0);
        write_list(&second, &r);
        CP_ASSERT(span_eq(buf_as_span(&first), buf_as_span(&second)));
        remote_members_fini(&r);
    }
    buf_fini(&first);
    buf_fini(&second);
    return 0;
}
