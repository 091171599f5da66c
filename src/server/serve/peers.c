#include "server/serve/peers.h"

#include "base/log.h"
#include "cluster/engine/status.h"
#include "storage/disk/founding_id.h"

/* Gate thread, while it is open. */
static bool is_removed(void *ctx, uint64_t id)
{
    struct peers *p = ctx;
    return engine_was_removed(p->engine, id);
}

int peers_start(struct peers *p, const struct datadir *dir, const struct secure *secure,
                const struct listen_set *sockets, uint64_t cluster_id, uint64_t member_id,
                struct err *e)
{
    p->founding_id = founding_id_read(dir->path);
    struct peer_conf conf = {.cluster_id = cluster_id,
                             .member_id = member_id,
                             .founding_id = p->founding_id,
                             .listen_fds = sockets->fds,
                             .listen_tls = sockets->tls,
                             .n_listen = sockets->n,
                             .tls = secure->peers,
                             .trust = secure->trust,
                             .snap_dir = dir->snap,
                             .io = &diskio_system,
                             .memory = p->memory,
                             .clock = &clock_system,
                             .is_removed = is_removed,
                             .ctx = p};
    return peer_new(&p->peer, &conf, e);
}

void peers_keep_founding(struct peers *p, const struct datadir *dir, uint64_t id)
{
    struct buf member_dir = {0};
    struct err e;
    peer_set_founding_id(p->peer, id);
    buf_printf(&member_dir, "%s/member", dir->path);
    if (founding_id_write(buf_cstr(&member_dir), id, &e) != 0)
        log_warn("founding.not_noted", LOG_S("error", e.text),
                 LOG_S("do", "check the space and the permissions; the next start tries again"));
    buf_fini(&member_dir);
}

int peers_open(struct peers *p, struct api *api, struct err *e)
{
    p->engine = api->engine;
    return peer_open(p->peer, api, e);
}

void peers_close(struct peers *p)
{
    peer_close(p->peer);
}

bool peers_not_called(void *peer)
{
    return peer_is_not_called(peer);
}

void peers_stop(struct peers *p)
{
    peer_free(p->peer);
    p->peer = NULL;
}
