#include "cluster/engine/requests/renewals.h"

#include "cluster/engine/common/env.h"
#include "cluster/engine/requests/writes.h"
#include "cluster/state/state_machine.h"
#include "data/codec/command.h"
#include "data/store/lease_table.h"

#define WAIT_NS (100 * (uint64_t)NS_PER_MS)
#define ENOUGH  16 /* for one write of the log: more would hardly make each cheaper */

/* Whether two thirds of the time to live are left. A client that renews many leases one after the
 * other is slowed down by each wait, and would lose them if late renewals waited, too. */
static bool has_time(const struct renewals *r, const struct lease_op *op)
{
    const struct dump_clocks *k = &r->state->clocks;
    const struct lease *l = lease_table_find(store_leases(r->state->store), op->key);
    if (l == NULL || l->created != op->created)
        return false;
    int64_t since_ns = cluster_time_now(r->env->time) - k->last_stamp_ns;
    return (int64_t)(l->end_ns - k->lease_ns) - since_ns > l->ttl_s * NS_PER_S / 3 * 2;
}

bool renewals_hold(struct renewals *r, struct proposal *p)
{
    struct command c;
    if (!p->is_heartbeat &&
        (command_kind(p->command) != COMMAND_LEASE ||
         command_decode(blob_span(p->command), &c, NULL) != 0 || c.lease.verb != LEASE_RENEW))
        return false;
    if (r->env->now_ns >= r->next_ns) {
        r->next_ns = r->env->now_ns + WAIT_NS;
        return false;
    }
    if (!p->is_heartbeat && !has_time(r, &c.lease))
        return false;
    mail_queue_add(&r->held, &p->mail);
    r->n_held++;
    return true;
}

static bool must_wait(const struct renewals *r)
{
    return r->env->now_ns < r->next_ns && r->n_held < ENOUGH && r->writes->batch.n == 0 &&
           !atomic_load(&r->env->stopping);
}

void renewals_turn(struct renewals *r)
{
    if (r->n_held == 0 || must_wait(r))
        return;
    r->next_ns = r->env->now_ns + WAIT_NS;
    for (; r->n_held > 0; r->n_held--)
        writes_add(r->writes, writes_dequeue(&r->held));
}

uint64_t renewals_deadline_ns(const struct renewals *r)
{
    return r->n_held > 0 ? r->next_ns : UINT64_MAX;
}
