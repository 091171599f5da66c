/* Keeps the endpoints of a client equal to the members of the cluster: see client.h. */
#include "client/common/client.h"

#include "base/clock.h"
#include "base/voice.h"
#include "client/common/members.h"
#include "client/common/reply.h"

#include <stdatomic.h>
#include <stdio.h>

#define SYNC_EACH_S 30

static int add_client_urls(json_t *members, bool only_https, struct endpoints *found,
                           struct fail *f)
{
    json_t *m, *url;
    size_t i, k;
    int rc = 0;

    json_array_foreach(members, i, m)
    {
        json_array_foreach(json_object_get(m, "clientURLs"), k, url)
        {
            if (rc == 0 && (!only_https || endpoints_is_https(json_text(url))))
                rc = endpoints_add(found, span_of(json_text(url)), &f->text);
        }
    }
    return rc;
}

static int list_client_urls(struct client *c, struct endpoints *found, size_t *n_members,
                            struct fail *f)
{
    json_t *members = NULL;
    int rc = members_list(c, &members, f);

    if (rc == 0 && c->wants_https)
        rc = add_client_urls(members, true, found, f);
    if (rc == 0 && found->count == 0)
        rc = add_client_urls(members, false, found, f);
    *n_members = json_array_size(members);
    json_decref(members);
    return rc;
}

/* Once for the process, which may have a client in each thread. */
static void warn_of_http(const struct client *c, const struct endpoint *chosen)
{
    static atomic_flag has_warned = ATOMIC_FLAG_INIT;

    if (c->wants_https && !endpoints_is_https(chosen->root) && voice_get() == VOICE_PLAIN &&
        !atomic_flag_test_and_set(&has_warned))
        fprintf(stderr,
                "Warning: the members advertise no https URL, so %s is used without TLS. Correct "
                "their --advertise-client-urls, or give --no-sync.\n",
                chosen->text);
}

/* An address that no member advertises is left if possible, although it has answered: it may be a
 * proxy that is read-only, limits bodies, or hides the client's certificate. A member that does not
 * tell its condition may be cut off, so it gets only its share of the commands. */
static void move_to_members(struct client *c, const struct endpoints *advertised, size_t n_members)
{
    struct endpoints all = {0};

    endpoints_add_missing(&all, advertised);
    endpoints_add_missing(&all, &c->given);

    bool is_news = !endpoints_equal(&c->endpoints, &all);
    size_t at = endpoints_find(advertised, &c->endpoints.items[c->pinned]);
    bool draws = c->spreads || (c->condition == HTTP_UNTOLD && n_members > 1);

    if (at == advertised->count || c->condition == HTTP_SICK || (draws && is_news))
        at = client_choose(c, advertised, at);
    if (at < advertised->count) {
        if (is_news) {
            struct endpoints old = c->endpoints;

            c->endpoints = all;
            all = old;
        }
        c->pinned = endpoints_find(&c->endpoints, &advertised->items[at]);
        warn_of_http(c, &advertised->items[at]);
    }
    endpoints_fini(&all);
}

int client_sync(struct client *c, struct fail *f)
{
    struct endpoints found = {0};
    size_t n_members;
    bool had_cluster = c->cluster.id != 0;
    int rc = list_client_urls(c, &found, &n_members, f);

    c->synced_ns = clock_mono_ns(&clock_system);
    /* A member that has just started may know none yet. Its cluster id does not bind us. */
    for (size_t i = 1; i < c->endpoints.count && rc == 0 && found.count == 0; i++) {
        if (!had_cluster)
            c->cluster.id = 0;
        client_turn(c);
        rc = list_client_urls(c, &found, &n_members, f);
    }
    if (rc == 0 && found.count == 0) {
        buf_lit(fail_prefixed(f), "no endpoints available");
        f->cause = FAIL_NO_ENDPOINTS;
        rc = ERR_NET;
    }
    endpoints_shuffle(&found);
    if (rc == 0)
        move_to_members(c, &found, n_members);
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
