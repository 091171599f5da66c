/* Checks that this host has the addresses on which the new files would let the server listen. */
#include "service/install/install_priv.h"

#include "base/listen.h"

#include <unistd.h>

static int try_to_listen(const char *host, const char *port, struct err *e)
{
    int fds[LISTEN_ADDRESSES];
    int n = listen_open(&(struct listen_at){host, port, .flag = "listen-peer-urls"}, fds,
                        CP_COUNT(fds), e);

    for (int i = 0; i < n; i++)
        close(fds[i]);
    return n < 0 ? n : 0;
}

/* Behind address translation, a host does not have the address that it advertises. */
int install_check_peer_address(struct host *next)
{
    const struct options *o = &next->options;
    const struct url_list *listen = &o->listen_peer;
    bool may_hold_port = next->unit.activity != UNIT_STOPPED;
    struct err ignored;

    for (unsigned i = 0; i < listen->n; i++) {
        if (try_to_listen(listen->host[i], "0", &ignored) != 0)
            return HOST_REFUSE(next,
                               "these are the files of %s, but this host lacks its address, %s",
                               o->name, listen->host[i]);
        if (!may_hold_port && try_to_listen(listen->host[i], listen->port[i], &next->err) != 0)
            return next->err.code;
    }
    if (try_to_listen(o->advertise_peer.host[0], "0", &ignored) != 0)
        fprintf(stderr, "Warning: %s is not an address of this host, so it must be forwarded.\n",
                o->advertise_peer.host[0]);
    return 0;
}

static bool has_url(const struct url_list *urls, const char *host, const char *port)
{
    for (unsigned i = 0; i < urls->n; i++)
        if (strcmp(urls->host[i], host) == 0 && strcmp(urls->port[i], port) == 0)
            return true;
    return false;
}

static bool listens_at(const struct options *o, const char *host, const char *port)
{
    return has_url(&o->listen_client, host, port) || has_url(&o->listen_metrics, host, port);
}

/* A listener in the old settings is not checked, because its address may come up only with the
 * service. The exception is the address that a moving member leaves. */
static bool is_kept_listener(const struct install *in, const char *host, const char *port)
{
    const struct options *old = &in->host->options;

    if (!in->has_settings || !listens_at(old, host, port))
        return false;
    return !in->is_this_member || !install_changes_address(in) || old->advertise_peer.n == 0 ||
           strcmp(host, old->advertise_peer.host[0]) != 0;
}

/* A wildcard serves all URLs with its port, also on a host without IPv6. The rehearsal uses port 0,
 * because the server or copse.socket may hold the real one. */
static void list_absent_listeners(struct install *in, const struct url_list *urls,
                                  const char *purpose)
{
    const struct options *o = &in->next.options;
    struct err ignored;

    for (unsigned i = 0; i < urls->n; i++) {
        const char *host = urls->host[i], *port = urls->port[i];

        if (is_kept_listener(in, host, port) || listens_at(o, "0.0.0.0", port) ||
            listens_at(o, "::", port) || listens_at(o, "", port) ||
            try_to_listen(host, "0", &ignored) == 0)
            continue;
        buf_printf(&in->absent, "  %s at %.*s\n", purpose, (int)urls->text[i].len,
                   urls->text[i].ptr);
    }
}

#define LACKS_ADDRESSES                                                                            \
    "this host lacks the addresses of these listeners, so the server may fail to start:"
#define WHERE_LISTENERS_ARE_SET                                                                    \
    "in the copse.yaml that you send. If that file lacks a URL, look in " VARIABLES_FILE           \
    ", or run copse service show."

static int refuse_listeners(struct install *in)
{
    struct host *next = &in->next;

    HOST_REFUSE(next, LACKS_ADDRESSES);
    buf_span(&next->advice, buf_as_span(&in->absent));
    host_advise(next, "Correct them " WHERE_LISTENERS_ARE_SET);
    host_advise(next, "If the URLs are right, bring the addresses up first. Give --overwrite only "
                      "if they come up later, before the server starts.");
    if (in->losses.len + in->changes.len > 0)
        host_advise(next, "That option would also drop or change these settings or CAs:");
    buf_span(&next->advice, buf_as_span(&in->losses));
    buf_span(&next->advice, buf_as_span(&in->changes));
    return next->err.code;
}

int install_check_listeners(struct install *in)
{
    list_absent_listeners(in, &in->next.options.listen_client, "clients");
    list_absent_listeners(in, &in->next.options.listen_metrics, "metrics");

    /* A move stops the member as soon as the dry run on its new host has passed. */
    bool stops_move = in->is_dry_run && in->absent.len > 0;

    if ((install_needs_addresses(in) || stops_move) && !in->may_overwrite)
        return refuse_listeners(in);
    if (in->absent.len > 0)
        fprintf(stderr,
                "Warning: " LACKS_ADDRESSES "\n%sUnless the addresses come up before it starts, "
                "correct them " WHERE_LISTENERS_ARE_SET "\n",
                buf_cstr(&in->absent));
    return 0;
}
