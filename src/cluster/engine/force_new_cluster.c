#include "cluster/engine/force_new_cluster.h"

#include "base/log.h"
#include "base/mem.h"
#include "base/proto/index_gap.h"
#include "cluster/engine/disk_log.h"
#include "cluster/engine/snapshot.h"
#include "cluster/engine/startup.h"
#include "cluster/state/state_machine.h"
#include "data/codec/command.h"

/* The last configuration there is. */
static void find_last(const struct startup *s, const struct log_entries *log,
                      struct consensus_members *last)
{
    struct consensus_members m;
    *last = s->snapshots->newest.members;
    for (size_t i = 0; i < log->n; i++)
        if (log->entries[i].type == ENTRY_CHANGE &&
            consensus_members_decode(blob_span(log->entries[i].payload), &m) == 0)
            *last = m;
}

static bool is_alone(const struct startup *s, const struct log_entries *log,
                     const struct member_table *t)
{
    struct consensus_members last;
    find_last(s, log, &last);
    return t->n == 1 && t->m[0].id == s->env->self && last.n == 1 && last.m[0].id == s->env->self &&
           last.m[0].role == MEMBER_VOTER;
}

static void append(struct log_entries *log, uint64_t term, enum entry_type type,
                   struct blob *payload)
{
    log->entries = mem_realloc(log->entries, (log->n + 1) * sizeof(*log->entries));
    log->cap = log->n + 1;
    log->entries[log->n++] = (struct log_entry){.term = term, .type = type, .payload = payload};
}

/* The others may have had newer data, which clients have seen. The entry needs feature level 2, and
 * nobody else has to know it. */
static void append_raise(struct log_entries *log, uint64_t term)
{
    struct blob *raise = command_encode(&(struct command){
        .kind = COMMAND_RAISE, .stamp_ns = log->last_stamp_ns, .raise_by = INDEX_GAP});
    const struct command level = {
        .kind = COMMAND_LEVEL, .stamp_ns = log->last_stamp_ns, .level = command_level(raise)};
    append(log, term, ENTRY_COMMAND, command_encode(&level));
    append(log, term, ENTRY_COMMAND, raise);
}

/* All of T but this member. */
static unsigned append_removals(const struct startup *s, struct log_entries *log, uint64_t term,
                                const struct member_table *t)
{
    unsigned n = 0;
    for (unsigned i = 0; i < t->n; i++) {
        struct command c = {.kind = COMMAND_MEMBER_REMOVE,
                            .stamp_ns = log->last_stamp_ns,
                            .member = {.id = t->m[i].id}};
        if (t->m[i].id == s->env->self)
            continue;
        append(log, term, ENTRY_COMMAND, command_encode(&c));
        n++;
    }
    return n;
}

static int force(const struct startup *s, struct log_entries *log, const struct member_table *t,
                 struct err *err)
{
    size_t before = log->n;
    uint64_t term = log->end.term + 1;
    append_raise(log, term);
    unsigned removed = append_removals(s, log, term, t);
    struct consensus_members self = {.n = 1};
    self.m[0].id = s->env->self;
    self.m[0].role = MEMBER_VOTER;
    append(log, term, ENTRY_CHANGE, consensus_bootstrap(&self));
    disk_log_state(s->log, term, s->env->self);
    disk_log_entries(s->log, log->end.base_index + before + 1, log->entries + before,
                     (unsigned)(log->n - before));
    int rv = disk_log_sync(s->log, err);
    if (rv != 0)
        return rv;
    log->end.term = term;
    log->end.vote = s->env->self;
    log->end.entries = log->n;
    log_warn("member.forced_alone", LOG_X("member", s->env->self), LOG_U("removed", removed),
             LOG_S("do", "take --force-new-cluster away: members that are added now would be "
                         "removed again by the next start with it"));
    return 0;
}

bool is_alone_already(const struct startup *s, const struct log_entries *log)
{
    struct member_table t = {.n = 0};
    known_members_foresee(&s->state->members, log->entries, log->n, &t);
    bool alone = is_alone(s, log, &t);
    member_table_fini(&t);
    return alone;
}

int force_new_cluster(const struct startup *s, struct log_entries *log, struct err *err)
{
    int rv = 0;
    struct member_table t = {.n = 0};
    known_members_foresee(&s->state->members, log->entries, log->n, &t);
    if (is_alone(s, log, &t))
        log_info("member.is_alone_already", LOG_X("member", s->env->self),
                 LOG_S("do", "--force-new-cluster is not needed any more"));
    else
        rv = force(s, log, &t, err);
    member_table_fini(&t);
    return rv;
}
