#include "server/serve/warnings.h"

#include "api/status/diagnosis.h"
#include "base/descriptors.h"
#include "base/log.h"
#include "data/auth/grant.h"

/* Each connection is a descriptor. */
void warnings_of_few_descriptors(unsigned limit)
{
    if (limit < DESCRIPTORS_PLENTY)
        log_warn(
            "server.few_descriptors", LOG_U("limit", limit),
            LOG_S("effect", "only a few clients can connect at a time; the others get HTTP 503"),
            LOG_S("do", "raise the limit of open files: ulimit -n, or LimitNOFILE= of the "
                        "unit"));
}

/* If a single server ran on this machine before, its data directory wins over --initial-cluster.
 * The member then stays alone, which surprises whoever sets up the cluster. */
void warnings_of_old_data(const struct warnings *w)
{
    const struct initial_cluster *initial = &w->bootstrap->initial;
    struct engine_figures f;

    if (initial->n < 2 || initial->cluster_id == w->bootstrap->cluster_id || w->bootstrap->joins ||
        strcmp(w->options->initial_cluster_state, "new") != 0)
        return;
    engine_figures(w->api->engine, &f);
    if (f.now[FIGURE_VOTERS] + f.now[FIGURE_STANDBYS] == 1)
        log_warn("member.alone", LOG_S("dir", w->options->data_dir),
                 LOG_S("reason", "the data directory holds a cluster of one member from an earlier "
                                 "run, so --initial-cluster is ignored"),
                 LOG_S("do", "to join the members that it names, stop this server, move the "
                             "subdirectory member out of that directory, and start again"));
}

/* The first member of a cluster that has grown still has the settings of a single server. Nothing
 * in them names another member, so after the loss of its data it would have nobody to ask. */
void warnings_of_outgrown_settings(struct warnings *w)
{
    struct engine_figures f;

    if (w->has_outgrown || !bootstrap_would_found_alone(w->bootstrap, w->options))
        return;
    engine_figures(w->api->engine, &f);
    w->has_outgrown = f.now[FIGURE_VOTERS] + f.now[FIGURE_STANDBYS] > 1;
    if (w->has_outgrown)
        log_warn(
            "member.would_found",
            LOG_S("reason",
                  "the cluster has other members, but this one was started with the settings of a "
                  "single server. If it lost its data, it would start a second, empty cluster"),
            LOG_S("do", "set join to the other members, or set initial-cluster-state to existing "
                        "in its settings"));
}

void warnings_of_new_address(struct warnings *w)
{
    struct buf message = {0}, remedy = {0};
    if (w->has_moved || !diagnosis_has_moved(w->api, &message, &remedy))
        return;
    w->has_moved = true;
    log_warn("member.moved", LOG_S("reason", buf_cstr(&message)), LOG_S("do", buf_cstr(&remedy)));
    buf_fini(&message);
    buf_fini(&remedy);
}

void warnings_of_open_access(const struct warnings *w, const struct accounts *accounts)
{
    bool has_accounts = w->api->needs_accounts || accounts_enabled(accounts);

    if (w->address_is_open && !has_accounts)
        log_warn("auth.disabled",
                 LOG_S("effect", "whoever reaches the client port may read or write every key"),
                 LOG_S("do", "set a password, as one-to-three.md describes"));
    if (grant_guest_writes_all(accounts))
        log_warn("auth.guest_is_open", LOG_S("effect", GRANT_OPEN_GUEST_EFFECT),
                 LOG_S("do", GRANT_OPEN_GUEST_REMEDY));
    if (w->peer_port_is_open && has_accounts)
        log_warn("auth.peer_port_is_open", LOG_S("urls", w->api->listen_peer_urls),
                 LOG_S("effect", "whoever reaches the peer port can act as a member, and needs no "
                                 "password to read or write every key"),
                 LOG_S("do", "use https peer URLs with --peer-trusted-ca-file, as secure-later.md "
                             "describes, or close the port with a firewall"));
}
