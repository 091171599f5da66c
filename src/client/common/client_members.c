/* Keeps the endpoints of a client equal to the members of the cluster: see client.h. */
#include "client/common/client.h"

#include "base/clock.h"
#include "client/common/members.h"
#include "client/common/reply.h"

#include <stdio.h>

#define SYNC_EACH_S 30

static int list_client_urls(struct client *c, struct endpoints *found, struct fail *f)
{
    json_t *members = NULL, *m, *url;
    size_t i, k;
    int rc = members_list(c, &members, f);

    json_array_foreach(members, i, m)
    {
        json_array_foreach(json_object_get(m, "clientURLs"), k, url)
        {
            if (rc == 0)
                rc = endpoints_add(found, span_of(json_text(url)), &f->text);
        }
    }
    json_decref(members);
    return rc;
}

int client_sync(struct client *c, struct fail *f)
{
    struct endpoints found = {0};
    bool had_cluster = c->cluster.id != 0;
    int rc = list_client_urls(c, &found, f);

    c->synced_ns = clock_mono_ns(&clock_system);
    /* A member that has just started may know none yet. Its cluster id does not bind us. */
    for (size_t i = 1; i < c->endpoints.count && rc == 0 && found.count == 0; i++) {
        if (!had_cluster)
            c->cluster.id = 0;
        client_turn(c);
        rc = list_client_urls(c, &found, f);
    }
    if (rc == 0 && found.count == 0) {
        buf_lit(&f->text, "client: no endpoints available");
        f->no_endpoints = true;
        rc = ERR_NET;
    }
    endpoints_shuffle(&found);
    if (rc == 0)
        rc = endpoints_add_missing(&found, &c->given, &f->text);
    if (rc == 0 && !endpoints_equal(&c->endpoints, &found)) {
        struct endpoints old = c->endpoints;

        c->endpoints = found;
        c->pinned = 0;
        found = old;
    }
    endpoints_fini(&found);
    return rc;
}

void client_follow_members(struct client *c, int64_t timeout_ns)
{
    const struct client before = *c;
    struct fail f = {0};

    if (clock_mono_ns(&clock_system) < c->synced_ns + SYNC_EACH_S * (uint64_t)NS_PER_S)
        return;
    client_start_clock(c, timeout_ns);
    if (client_sync(c, &f) != 0)
        client_turn(c);
    client_show_endpoints(c);
    c->has_deadline = before.has_deadline;
    c->deadline_ns = before.deadline_ns;
    fail_fini(&f);
}

void client_show_endpoints(const struct client *c)
{
    struct buf list = {0};

    if (!c->debug)
        return;
    endpoints_join(&c->endpoints, ", ", &list);
    fprintf(stderr, "Cluster-Endpoints: %s\n", buf_cstr(&list));
    buf_fini(&list);
}
