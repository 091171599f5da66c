#include "cluster/state/trials.h"

#include "base/num.h"
#include "data/codec/trial.h"
#include "data/store/path.h"

#include <inttypes.h>

/* `cause` may be NULL. */
static enum v2_code judge_part(struct store *store, struct span packed, struct buf *cause)
{
    const struct txn_list *list;
    struct store_result result;
    struct txn t;

    trial_unpack(packed, &t);

    enum v2_code code = store_judge_txn(store, &t, &list, &result);

    if (code != V2_OK && cause != NULL)
        buf_span(cause, result.cause);
    txn_fini(&t);
    return code;
}

static bool is_live(struct store *store, const struct trial_record *r, struct buf *cause)
{
    return judge_part(store, trial_record_part(r, TRIAL_CONDITIONS), cause) == V2_OK;
}

/* Returns a live trial at, above or below `key`, or NULL. */
static struct trial_record *find_overlap(struct store *store, struct span key)
{
    const struct trial_table *t = store_trials(store);

    for (unsigned i = 0; i < t->n; i++) {
        struct span other = trial_record_part(&t->records[i], TRIAL_KEY);

        if ((path_within(key, other) || path_within(other, key)) &&
            is_live(store, &t->records[i], NULL))
            return &t->records[i];
    }
    return NULL;
}

static bool repeats(const struct trial_op *op, const struct trial_record *r)
{
    for (enum trial_part i = 0; i < TRIAL_MACHINES; i++)
        if (!span_eq(op->part[i], trial_record_part(r, i)))
            return false;
    return op->token != 0 && op->token == r->token;
}

static void add_name(struct buf *out, const struct trial_record *r)
{
    buf_printf(out, "trial %" PRIu64 " of ", r->id);
    buf_span(out, trial_record_part(r, TRIAL_KEY));
    if (r->part[TRIAL_USER]->len > 0) {
        buf_lit(out, " by ");
        buf_span(out, trial_record_part(r, TRIAL_USER));
    }
}

static enum v2_code judge_start(struct store *store, const struct trial_op *op,
                                struct trial_record **found, struct buf *cause)
{
    enum v2_code code = judge_part(store, op->part[TRIAL_CONDITIONS], cause);

    if (code == V2_OK)
        code = judge_part(store, op->part[TRIAL_OPERATIONS], cause);
    if (code != V2_OK)
        return code;
    *found = find_overlap(store, op->part[TRIAL_KEY]);
    if (*found != NULL && !repeats(op, *found)) {
        add_name(cause, *found);
        return V2_TRIAL_OVERLAPS;
    }
    if (*found == NULL && store_trials(store)->n == LIMIT_TRIALS) {
        buf_printf(cause, "there are %d trials already; wait until one ends", LIMIT_TRIALS);
        return V2_TOO_MANY_KEYS;
    }
    return V2_OK;
}

enum v2_code trials_judge(struct store *store, const struct trial_op *op,
                          struct trial_record **found, struct buf *cause)
{
    *found = NULL;
    if (op->verb == TRIAL_START)
        return judge_start(store, op, found, cause);
    *found = trial_table_find(store_trials(store), op->id);
    if (*found == NULL) {
        buf_u64(cause, op->id);
        return V2_NO_TRIAL;
    }
    if (op->verb != TRIAL_END && !is_live(store, *found, cause))
        return V2_TRIAL_OVERTAKEN;
    if (op->verb != TRIAL_CHOOSE)
        return V2_OK;
    if (op->sequence != 0 && op->sequence < (*found)->sequence) {
        buf_lit(cause, "a later choice has been made");
        return V2_TEST_FAILED;
    }
    return judge_part(store, op->part[TRIAL_CONDITIONS], cause);
}

struct trial_record *trials_start(struct store *store, const struct trial_op *op, int64_t wall_ns)
{
    struct trial_table *t = store_trials(store);
    struct trial_record r = {.id = store_index(store), .token = op->token, .started_ns = wall_ns};

    trial_table_add(t, r, op->part);
    return &t->records[t->n - 1];
}

void trials_apply(struct trial_table *t, struct trial_record *r, const struct trial_op *op,
                  uint64_t clock_ns, struct hub *hub)
{
    r->end_ns = trial_end_ns(clock_ns);
    if (op->verb == TRIAL_END) {
        trial_table_remove(t, r);
    } else if (op->verb == TRIAL_CHOOSE) {
        r->sequence = num_max(r->sequence, op->sequence);
        trial_table_set_machines(t, r, op->part[TRIAL_MACHINES]);
        trials_announce(r, hub);
    }
}

void trials_expire(struct trial_table *t, uint64_t clock_ns)
{
    for (unsigned i = t->n; i-- > 0;)
        if (t->records[i].end_ns <= clock_ns)
            trial_table_remove(t, &t->records[i]);
}

void trials_announce(const struct trial_record *r, struct hub *hub)
{
    struct span rest = trial_record_part(r, TRIAL_MACHINES);

    for (struct span report; trial_next_machine(&rest, &report);)
        hub_announce_trial(hub, report);
}

void trials_list(struct store *store, struct trial_list *out)
{
    const struct trial_table *t = store_trials(store);

    *out = (struct trial_list){0};
    for (unsigned i = 0; i < t->n; i++) {
        trial_table_share(&out->table, &t->records[i]);
        out->is_live[i] = is_live(store, &t->records[i], NULL);
    }
}
