/* consensus_ops: what consensus asks of the engine: to store, to send, to apply. The log takes its
 * records by itself. Engine thread, inside of a call of consensus, which must not be called back.
 */
#include "cluster/engine/parts_priv.h"

#include "base/log.h"
#include "base/memory/memory.h"
#include "data/store/history/past_keep.h"

#include <stdlib.h>
#include <unistd.h>

static struct engine *engine_of(void *ctx)
{
    return CP_CONTAINER_OF(ctx, struct engine, log);
}

static uint64_t log_entries(void *ctx, uint64_t first, const struct log_entry *entries, unsigned n)
{
    lineage_append(&engine_of(ctx)->guard.own, first, entries, n);
    return disk_log_entries(ctx, first, entries, n);
}

/* An entry this program cannot read was committed by a newer one: going on would let this member's
 * state differ. */
CP_NORETURN static void stop_at_unknown(const struct engine *e, uint64_t index,
                                        const struct err *err)
{
    log_error("engine.unknown_entry", LOG_U("index", index), LOG_S("error", err->text),
              LOG_S("do", "start a version of copse that knows this entry"),
              LOG_S("dir", e->conf.dir->path));
    _exit(EXIT_FAILURE);
}

/* A start or a member that catches up applies many entries in one go. */
static void keep_within_memory(struct engine *e)
{
    struct err err;
    e->applied_bytes = 0;
    memory_use_divide(&e->memory_use);
    if (e->log.replay_bytes == 0 || e->env.memory == NULL)
        return;
    while (store_reclaim(e->state.store, UINT32_MAX))
        continue;
    if (memory_resident() <= memory_ceiling(e->env.memory))
        return;
    /* The recent changes must never keep a member from starting. */
    state_machine_publish(&e->state);
    past_keep_give_up_recent(e->state.store);
    mem_trim();
    if (memory_resident() <= memory_ceiling(e->env.memory))
        return;
    (void)memory_too_small(e->env.memory, e->log.replay_bytes, &err);
    log_error("memory.too_small", LOG_S("dir", e->conf.dir->path), LOG_S("do", err.text));
    _exit(EXIT_FAILURE);
}

/* A write takes effect. Whoever waits for it here is answered at the end of the turn, once it is
 * published. */
static void apply(void *ctx, uint64_t index, const struct log_entry *entry)
{
    struct engine *e = engine_of(ctx);
    struct command c;
    struct err err;
    struct proposal *p = NULL;
    if (entry->term != e->state.term)
        writes_look_again(&e->writes);
    if (entry->type == ENTRY_COMMAND) {
        if (command_decode(blob_span(entry->payload), &c, &err) != 0)
            stop_at_unknown(e, index, &err);
        p = writes_committed(&e->writes, &c);
    }
    state_machine_apply(&e->state, index, entry, &c, p);
    lineage_guard_applied(&e->guard, index);
    if (p != NULL && c.kind == COMMAND_MEMBER_REMOVE)
        writes_hold_removal(&e->writes, p);
    else if (p != NULL)
        writes_queue_answer(&e->writes, p);
    e->applied_bytes += log_entry_bytes(entry->payload);
    if (e->applied_bytes >= MIB)
        keep_within_memory(e);
}

static void role(void *ctx, enum consensus_role role, uint64_t term, uint64_t leader)
{
    struct engine *e = engine_of(ctx);
    bool leads = role == CONSENSUS_LEADER;
    atomic_store_explicit(&e->published.raft_term, term, memory_order_relaxed);
    atomic_store_explicit(&e->published.has_leader, leader != 0, memory_order_relaxed);
    leadership_follow(&e->leadership, leader);
    cluster_time_lead(&e->time, leads);
    membership_sync_want(&e->membership_sync);
    writes_follow_role(&e->writes, leads);
    if (leads)
        peer_stats_forget_followers(&e->peer_messages.stats);
}

static void send_message(void *ctx, struct peer_message *m)
{
    peer_messages_send(&engine_of(ctx)->peer_messages, m);
}

static void install(void *ctx, const struct snapshot_mark *mark)
{
    install_begin(&engine_of(ctx)->install, mark);
}

static void snapshot(void *ctx, struct snapshot_mark *mark)
{
    *mark = engine_of(ctx)->snapshots.newest;
}

/* It must not vote, and would never catch up: the leader counts on what it has acknowledged. */
CP_NORETURN static void stop_outdated(void *ctx, uint64_t acknowledged, uint64_t last)
{
    log_error("member.outdated", LOG_U("acknowledged", acknowledged), LOG_U("has", last),
              LOG_S("dir", engine_of(ctx)->conf.dir->path),
              LOG_S("reason", "this directory is an older copy of the member's data"),
              LOG_S("do", "stop the service, and move this directory away. Then put the newest data "
                          "back; or else remove the member, and add it again"));
    _exit(EXIT_FAILURE);
}

const struct consensus_ops engine_consensus_ops = {
    .log_state = disk_log_state,
    .log_entries = log_entries,
    .log_mark = disk_log_mark,
    .log_sync = disk_log_sync,
    .send = send_message,
    .apply = apply,
    .role = role,
    .install = install,
    .snapshot = snapshot,
    .outdated = stop_outdated,
};
