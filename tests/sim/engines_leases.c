/* Holders of locks, at any member: they take a lock, renew it, write while they hold it, are paused
 * and go on writing. A lock is the lease /l/N; its holder binds the keys /b/N/… to it, and writes
 * its number to /f/N under the condition that it still holds the lock. Between two locks, some
 * change the history rules of these and the clients' directories.
 *
 * Checked of all committed events, in the order of the log:
 *   no lease ends early: from when the last renewal that was answered had come in
 *   when a lock is taken, nothing bound to it by the last holder is left
 *   what is written under a lock's number was written while that number held it */
#include "engines.h"

#include "base/mem.h"
#include "data/codec/command.h"
#include "data/codec/txn.h"
#include "data/store/leases.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

enum { HOLDERS = 6, LOCKS = 3, BOUND = 2, TAKEN_MAX = 4096 };

#define LEAN_MAX 1.1 /* the cluster's time against a second */

enum wish { WISH_TAKE, WISH_RENEW, WISH_WRITE, WISH_GIVE_BACK, WISH_STEAL, WISH_RULE };

static struct holder {
    unsigned lock, member, ttl_s;
    uint64_t number; /* of the lease; 0: has none */
    enum wish wish;  /* what is under way, and when it came in */
    uint64_t since;
} holder[HOLDERS];

/* A lease, by its number. */
static struct taken {
    uint64_t number, renewed_at; /* when the last answered renewal came in */
    uint64_t ended_at;           /* when it was stamped that its time is up; 0: not */
    unsigned ttl_s;
} taken[TAKEN_MAX];

/* As the log has it. */
static struct {
    uint64_t number;  /* of the lease that holds it; 0: free */
    unsigned bound;   /* bits of keys that are there */
    uint64_t written; /* the newest number in /f */
} lock[LOCKS];

static struct taken *taken_of(uint64_t number)
{
    struct taken *t = &taken[number % TAKEN_MAX];
    if (t->number != number)
        *t = (struct taken){.number = number};
    return t;
}

/* The simulation's clocks may be wrong by more than real ones, so the margin may not do. */
static uint64_t least_life(unsigned ttl_s)
{
    double most = LEAN_MAX * (1 + 2 * sim->weather.rate_ppm / 1e6);
    double least = most > 1.125 ? 1.125 / most : 1;
    return (uint64_t)(ttl_s * least * (double)SECOND) - 2 * MS;
}

static void check_life(const struct taken *t)
{
    if (t->ended_at != 0 && t->renewed_at != 0 &&
        t->ended_at < t->renewed_at + least_life(t->ttl_s))
        sim_fail("LEASE-EARLY number %" PRIu64 " ended %" PRId64 " ms after its renewal, ttl %u s",
                 t->number, (int64_t)(t->ended_at - t->renewed_at) / (int64_t)MS, t->ttl_s);
}

/* ---- what the log says ---- */

static void lock_event(unsigned n, const struct event *e, const struct command *c, uint64_t at)
{
    if (e->action == V2_CREATE) {
        if (lock[n].bound != 0)
            sim_fail("LEFT-BEHIND lock %u is taken, bound keys %x are there", n, lock[n].bound);
        lock[n].number = e->index;
        return;
    }
    if (c->kind != COMMAND_STORE && lock[n].bound != 0)
        sim_fail("FREED-EARLY lock %u, bound keys %x are there", n, lock[n].bound);
    if (e->action == V2_EXPIRE) {
        struct taken *t = taken_of(lock[n].number);
        t->ended_at = at;
        check_life(t);
    }
    lock[n].number = 0;
}

static uint64_t value_of_event(const struct event *e)
{
    const char *at = memmem(event_json(e).ptr, event_json(e).len, "\"value\":\"", 9);
    return at != NULL ? strtoull(at + 9, NULL, 10) : 0;
}

void leases_event(const struct event *e, const struct command *c, uint64_t at)
{
    struct span path = event_path(e);
    if (path.len < 4 || path.ptr[2] != '/')
        return;
    unsigned n = (unsigned)(path.ptr[3] - '0');
    bool gone = e->action == V2_DELETE || e->action == V2_EXPIRE;
    if (path.ptr[1] == 'l') {
        lock_event(n, e, c, at);
    } else if (path.ptr[1] == 'b') {
        unsigned bit = 1u << (path.ptr[5] - '0');
        lock[n].bound = gone ? lock[n].bound & ~bit : lock[n].bound | bit;
    } else if (path.ptr[1] == 'f') {
        uint64_t number = value_of_event(e);
        if (number != lock[n].number || number < lock[n].written)
            sim_fail("FENCE lock %u: %" PRIu64 " wrote, %" PRIu64 " holds it, %" PRIu64
                     " wrote before",
                     n, number, lock[n].number, lock[n].written);
        lock[n].written = number;
    }
}

/* ---- holders ---- */

static void next_turn(struct holder *h, uint64_t ms)
{
    h->since = 0;
    if (!sim->settling)
        sim_push((struct item){.at = sim->now + (1 + sim_below(ms)) * MS,
                               .what = HAPPEN_HOLDER,
                               .who = (unsigned)(h - holder)});
}

static void answered(struct holder *h, const struct proposal *p)
{
    bool done = p->code == V2_OK;
    sim->total.leased += done;
    if (h->wish == WISH_TAKE && done)
        h->number = p->event->index;
    if ((h->wish == WISH_TAKE || h->wish == WISH_RENEW) && done) {
        struct taken *t = taken_of(h->number);
        t->ttl_s = h->ttl_s;
        t->renewed_at = h->since;
        check_life(t);
    } else if (!done && h->wish != WISH_STEAL && p->code != V2_RAFT_INTERNAL &&
               h->wish != WISH_TAKE) {
        h->number = 0; /* lost */
    } else if (h->wish == WISH_GIVE_BACK) {
        h->number = 0; /* or its time will be up */
    }
}

static void on_done(struct proposal *p)
{
    struct holder *h = p->owner;
    if (!sim->inside->muted)
        answered(h, p);
    for (unsigned i = 0; i < p->txn.n; i++)
        event_unref(p->txn.results[i]);
    mem_free(p->txn.results);
    event_unref(p->event);
    buf_fini(&p->cause);
    mem_free(p);
    /* Some are paused, and believe in their lock. */
    next_turn(h, sim_chance(60) ? 6000 : 600);
}

static struct blob *encode_write(const struct holder *h, struct span key)
{
    static struct txn t;
    struct buf packed = {0};
    char fence[8], value[24], bound[12];
    snprintf(fence, sizeof fence, "/f/%u", h->lock);
    snprintf(value, sizeof value, "%" PRIu64, h->number);
    snprintf(bound, sizeof bound, "/b/%u/%u", h->lock, (unsigned)sim_below(BOUND));
    t.n_conditions = 1;
    t.condition[0] = (struct txn_condition){.key = key, .asks = TXN_CREATED, .created = h->number};
    *txn_list_add(&t.then) =
        (struct txn_op){.op = {.verb = OP_PUT, .path = span_of(fence), .value = span_of(value)}};
    *txn_list_add(&t.then) =
        (struct txn_op){.op = {.verb = OP_PUT, .path = span_of(bound)}, .lease = key};
    txn_pack(&packed, &t);
    txn_fini(&t);
    struct blob *b =
        command_encode(&(struct command){.kind = COMMAND_TXN, .txn = buf_as_span(&packed)});
    buf_fini(&packed);
    return b;
}

/* With limits so low that changes are dropped all the time, by age and by size. */
static struct blob *encode_rule(void)
{
    static const char *const keys[] = {"/", "/k", "/k", "/l", "/b/0"};
    struct command c = {.kind = COMMAND_HISTORY, .history.verb = PAST_KEEP};
    c.history.key = span_of(keys[sim_below(CP_COUNT(keys))]);
    if (sim_chance(100)) {
        c.history.verb = PAST_OFF;
    } else if (sim_chance(100)) {
        c.history.verb = PAST_COMPACT;
        c.history.before = sim->told_last;
    } else {
        c.history.age_s = 1 + sim_below(10);
        c.history.bytes = 1 + sim_below(8000);
    }
    return command_encode(&c);
}

static struct blob *encode(const struct holder *h)
{
    if (h->wish == WISH_RULE)
        return encode_rule();
    char key[8];
    snprintf(key, sizeof key, "/l/%u", h->lock);
    struct command c = {.kind = COMMAND_LEASE,
                        .lease = {.verb = h->wish == WISH_TAKE    ? LEASE_CREATE
                                          : h->wish == WISH_RENEW ? LEASE_RENEW
                                                                  : LEASE_END,
                                  .created = h->wish == WISH_TAKE ? 0 : h->number,
                                  .ttl_s = h->wish == WISH_TAKE ? h->ttl_s : 0,
                                  .key = span_of(key)}};
    if (h->wish == WISH_WRITE)
        return encode_write(h, span_of(key));
    if (h->wish == WISH_STEAL) /* a client of v2 */
        c = (struct command){.kind = COMMAND_STORE,
                             .op = {.verb = OP_DELETE, .path = span_of(key)}};
    return command_encode(&c);
}

static void choose(struct holder *h)
{
    uint64_t what = sim_below(100);
    if (h->number == 0) {
        h->lock = (unsigned)sim_below(LOCKS);
        h->ttl_s = 1 + (unsigned)sim_below(5);
        h->wish = what < 2 ? WISH_STEAL : what < 6 ? WISH_RULE : WISH_TAKE;
    } else {
        h->wish = what < 55 ? WISH_RENEW : what < 95 ? WISH_WRITE : WISH_GIVE_BACK;
    }
}

void leases_turn(unsigned n)
{
    struct holder *h = &holder[n];
    struct sim_member *m = &sim->member[h->member];
    if (sim->settling)
        return;
    if (!m->up || sim_chance(200))
        m = member_any();
    if (m == NULL) {
        next_turn(h, 500);
        return;
    }
    h->member = m->n;
    choose(h);
    struct proposal *p = mem_zalloc(sizeof *p);
    p->owner = h;
    p->done = on_done;
    p->command = encode(h);
    h->since = sim->now;
    if (!engine_propose(m->engine, &p)) {
        blob_unref(p->command);
        mem_free(p);
        next_turn(h, 500);
        return;
    }
    member_post(m);
}

void leases_begin(void)
{
    for (unsigned i = 0; i < HOLDERS; i++) {
        holder[i].member = 1;
        next_turn(&holder[i], 3000);
    }
}
