#include "server/serve/catch_up.h"

#include "base/log.h"
#include "base/mem.h"
#include "data/auth/grant.h"

static void warn_of_open_access(const struct catch_up *c, const struct accounts *accounts)
{
    bool has_accounts = c->api->needs_accounts || accounts_enabled(accounts);

    if (c->address_is_open && !has_accounts)
        log_warn("auth.disabled",
                 LOG_S("effect", "whoever reaches the client port may read or write every key"),
                 LOG_S("do", "set a password, as one-to-three.md describes"));
    if (grant_guest_writes_all(accounts))
        log_warn("auth.guest_is_open", LOG_S("effect", GRANT_OPEN_GUEST_EFFECT),
                 LOG_S("do", GRANT_OPEN_GUEST_REMEDY));
    if (c->peer_port_is_open && has_accounts)
        log_warn("auth.peer_port_is_open", LOG_S("urls", c->api->listen_peer_urls),
                 LOG_S("effect", "whoever reaches the peer port can act as a member, and needs no "
                                 "password to read or write every key"),
                 LOG_S("do", "use https peer URLs with --peer-trusted-ca-file, as secure-later.md "
                             "describes, or close the port with a firewall"));
}

/* Engine thread. */
static void on_read(struct quorum_read *read)
{
    struct catch_up *c = read->owner;

    if (read->code == V2_OK) {
        struct store *store = engine_store(c->api->engine);

        atomic_store(&c->api->caught_up_index, store_index(store));
        warn_of_open_access(c, store_accounts(store));
    } else {
        atomic_store(&c->has_started, false);
    }
    buf_fini(&read->cause);
    mem_free(read);
}

void catch_up_in_background(struct catch_up *c)
{
    if (atomic_exchange(&c->has_started, true))
        return;

    struct quorum_read *read = mem_zalloc(sizeof(*read));

    read->owner = c;
    read->done = on_read;
    if (engine_read(c->api->engine, read)) {
        engine_poke(c->api->engine);
        return;
    }
    read->code = V2_RAFT_INTERNAL;
    on_read(read);
}
