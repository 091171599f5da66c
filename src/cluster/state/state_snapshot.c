/* state_snapshot: between the state of a member and what a snapshot holds of it. */
#include "cluster/state/state_machine.h"
#include "cluster/state/trials.h"
#include "data/codec/dump.h"
#include "data/codec/load.h"

/* ---- into a snapshot ---- */

static enum dump_role role_of(const struct consensus_members *members, uint64_t id)
{
    static const enum dump_role roles[] = {
        [MEMBER_STANDBY] = DUMP_STANDBY, [MEMBER_VOTER] = DUMP_VOTER, [MEMBER_SPARE] = DUMP_SPARE};
    for (unsigned i = 0; i < members->n; i++)
        if (members->m[i].id == id)
            return roles[members->m[i].role];
    return DUMP_NONE; /* just added */
}

static void add_member(struct dump_head *head, struct dump_member m)
{
    unsigned at = head->n_members++;
    for (; at > 0 && head->members[at - 1].id > m.id; at--)
        head->members[at] = head->members[at - 1];
    head->members[at] = m;
}

/* The table, and those that were just removed and are in the configuration still. */
static void add_members(struct dump_head *head, const struct member_table *t,
                        const struct consensus_members *config)
{
    for (unsigned i = 0; i < t->n; i++)
        add_member(head, (struct dump_member){.id = t->m[i].id,
                                              .role = role_of(config, t->m[i].id),
                                              .published = t->m[i].info});
    for (unsigned i = 0; i < config->n; i++) {
        uint64_t id = config->m[i].id;
        const struct member *left = member_leaving(t, id);
        if (member_find(t, id) == NULL)
            add_member(head, (struct dump_member){.id = id,
                                                  .role = role_of(config, id),
                                                  .published = left != NULL ? left->info : NULL});
    }
    head->n_removed = t->n_removed;
    head->removed = t->removed;
}

struct dump *state_machine_dump(struct state_machine *s, const struct snapshot_mark *mark,
                                const struct version **v, int *pin)
{
    CP_ASSERT(mark->index == s->index && !s->changed);
    *v = store_pin(s->store, ENGINE_SLOT);
    *pin = store_pin_keep(s->store, ENGINE_SLOT);
    if (*pin < 0) {
        store_unpin(s->store, ENGINE_SLOT);
        return NULL;
    }
    struct dump_head head = {.cluster_id = s->cluster_id,
                             .index = store_index(s->store),
                             .raft_index = mark->index,
                             .raft_term = mark->term,
                             .config_index = mark->members_index,
                             .time_ns = cluster_time_now(s->time),
                             .level = s->members.table.level,
                             .clocks = s->clocks,
                             .n_counters = COUNT_WATCHERS};
    for (unsigned i = 0; i < COUNT_WATCHERS; i++)
        head.counters[i] = metric_get(&s->counters[i]);
    add_members(&head, &s->members.table, &mark->members);
    struct event_list history = hub_history(s->hub, &head.history_oldest);
    struct dump *dump = dump_new(&head, *v, history);
    struct lease_list leases;
    lease_list_take(&leases, store_leases(s->store));
    dump_leases(dump, &leases);
    dump_trials(dump, store_trials(s->store));
    return dump;
}

/* ---- out of a snapshot ---- */

static void read_mark(const struct dump_head *head, struct snapshot_mark *mark)
{
    static const enum member_role roles[] = {
        [DUMP_STANDBY] = MEMBER_STANDBY, [DUMP_VOTER] = MEMBER_VOTER, [DUMP_SPARE] = MEMBER_SPARE};
    *mark = (struct snapshot_mark){
        .index = head->raft_index, .term = head->raft_term, .members_index = head->config_index};
    for (unsigned i = 0; i < head->n_members; i++) {
        if (head->members[i].role == DUMP_NONE)
            continue;
        mark->members.m[mark->members.n].id = head->members[i].id;
        mark->members.m[mark->members.n++].role = roles[head->members[i].role];
    }
}

void state_machine_restore(struct state_machine *s, struct load_result *r,
                           struct snapshot_mark *mark)
{
    const struct dump_head *head = &r->head;
    store_free(s->store);
    s->store = r->store;
    r->store = NULL;
    hub_restore(s->hub, head->history_oldest, head->index, r->events, r->n_events);
    hub_show(s->hub);
    known_members_restore(&s->members, head);
    for (unsigned i = 0; i < head->n_counters && i < COUNT_WATCHERS; i++)
        atomic_store_explicit(&s->counters[i], head->counters[i], memory_order_relaxed);
    s->clocks = head->clocks;
    cluster_time_set_wall_offset(s->time, s->clocks.wall_ns);
    s->was_loaded = true;
    s->index = head->raft_index;
    s->term = head->raft_term;
    read_mark(head, mark);
}

/* Whoever waits for events goes on without a gap when the new history reaches back to the old one,
 * and is ended when it does not: what happened in between is lost to it. */
static void pass_events(struct state_machine *s, const struct load_result *r,
                        void (*ended)(struct subscription *s))
{
    const struct dump_head *head = &r->head;
    uint64_t last = store_index(s->store);
    if (head->history_oldest > last + 1) {
        hub_end(s->hub, head->history_oldest, ended);
        last = head->history_oldest - 1;
        hub_reset(s->hub, last);
    }
    size_t from = 0;
    while (from < r->n_events && r->events[from]->index <= last)
        from++;
    hub_publish(s->hub, r->events + from, r->n_events - from);
    if (r->n_events > from)
        last = r->events[r->n_events - 1]->index;
    if (last < head->index)
        hub_skip(s->hub, head->index);
}

bool state_machine_unload(struct state_machine *s)
{
    state_machine_publish(s);
    return store_unload(s->store);
}

void state_machine_replace(struct state_machine *s, struct load_result *r,
                           void (*ended)(struct subscription *s))
{
    state_machine_publish(s);
    /* equal indexes are equal trees */
    if (r->head.index != store_index(s->store) || store_is_unloaded(s->store)) {
        pass_events(s, r, ended);
        store_take_over(s->store, r->store);
        r->store = NULL;
        store_publish(s->store);
        hub_show(s->hub);
    } else { /* renewing a lease or a trial costs no index */
        store_take_leases(s->store, store_leases(r->store));
        store_take_trials(s->store, store_trials(r->store));
    }
    for (unsigned i = 0; i < store_trials(s->store)->n; i++)
        trials_announce(&store_trials(s->store)->records[i], s->hub);
    known_members_restore(&s->members, &r->head);
    s->clocks = r->head.clocks;
    cluster_time_set_wall_offset(s->time, s->clocks.wall_ns);
    cluster_time_saw(s->time, s->clocks.last_stamp_ns); /* the head's time is only its writer's */
    s->was_loaded = true;
    s->index = r->head.raft_index;
    s->term = r->head.raft_term;
    known_members_applied(&s->members, s->index);
}
