/* What the core of libraft asserts in builds of its own, looked at from outside. The linker puts
 * this raft_step before the real one (--wrap). */
#include "sim.h"

#include "cluster/consensus/consensus_priv.h"

void check_pending_change(const struct consensus *c)
{
    uint64_t pending = c->raft.configuration_uncommitted_index;
    if (c->installing || pending == 0)
        return;
    const struct cached_entry *e = log_cache_get(&c->log, pending);
    if (e != NULL && e->entry.type != ENTRY_CHANGE)
        sim_fail("CORE waits for no change");
    if (pending <= c->applied)
        sim_fail("CORE waits for what was applied");
}

int __wrap_raft_step(struct raft *r, struct raft_event *event, struct raft_update *update);
int __real_raft_step(struct raft *r, struct raft_event *event, struct raft_update *update);

/* It sends nobody what it knows them to have. */
int __wrap_raft_step(struct raft *r, struct raft_event *event, struct raft_update *update)
{
    int rv = __real_raft_step(r, event, update);
    for (unsigned i = 0;
         rv == 0 && (update->flags & RAFT_UPDATE_MESSAGES) && i < update->messages.n; i++) {
        const struct raft_message *m = &update->messages.batch[i];
        raft_index match;
        if (m->type == RAFT_APPEND_ENTRIES && raft_match_index(r, m->server_id, &match) == 0 &&
            m->append_entries.prev_log_index < match)
            sim_fail("CORE sends what is known there");
    }
    return rv;
}
