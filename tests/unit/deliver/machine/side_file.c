#include "side_file.h"

#include "deliver/destination/plan.h"
#include "test.h"

/* The destination is a single file. */
struct side {
    int version;
    struct tree_node key;
    struct ledger ledger;
    struct before before;
    struct observation seen;
    struct round_plan plan;
};

static void side_fini(struct side *s)
{
    round_plan_fini(&s->plan);
    observation_fini(&s->seen);
    before_fini(&s->before);
    ledger_fini(&s->ledger);
}

static const struct round_step *plan_version(struct side *s, int version, bool goes_back)
{
    static const struct files_access access;
    const struct plan_input input = {.rules = {.purpose = goes_back ? PLAN_GO_BACK : PLAN_DELIVER,
                                               .name = "side",
                                               .access = &access,
                                               .keeps_edits = true},
                                     .content = &s->key,
                                     .ledger = &s->ledger,
                                     .before = &s->before};

    s->version = version;
    s->key = (struct tree_node){
        .key = SPAN("/side"), .value = span_make(&s->version, sizeof(s->version)), .count = 1};
    round_plan_fini(&s->plan);
    ck_assert_int_eq(round_plan_make(&s->plan, &input, &s->seen, NULL), 0);
    return plan_top(&s->plan);
}

static void put_in_place(struct side *s, bool is_edited)
{
    struct observed_file *file = path_table_add(&s->seen.files, SPAN(""), sizeof(*file));

    file->status.stx_mode = S_IFREG | 0644;
    file->sum = ledger_sum(SPAN(""), S_IFREG, is_edited ? SPAN("by hand") : SPAN("failed"));
    file->has_own_bytes = !is_edited;
}

bool side_file_loses_edit(int base, bool is_released, int key)
{
    SCOPED(side) s = {0};
    struct base delivered = plan_version(&s, base, false)->base;

    delivered.rest = is_released ? BASE_RELEASED : delivered.rest;
    ledger_edit(&s.ledger, SPAN(""))->base = delivered;
    put_in_place(&s, true);

    const struct round_step *step = plan_version(&s, key, false);

    ck_assert(step->action == PLAN_KEEP_EDIT || step->needs_copy);
    return step->action == PLAN_WRITE;
}

bool side_file_gets_edit_back(int base, int key, bool goes_back)
{
    SCOPED(side) s = {0};
    const struct base delivered = plan_version(&s, base, false)->base;
    struct saved_file *saved = path_table_add(&s.before.files, SPAN(""), sizeof(*saved));

    s.before.has_edits = saved->is_edit = true;
    saved->type = S_IFREG;
    saved->base = delivered;
    saved->sum = ledger_sum(SPAN(""), S_IFREG, SPAN("by hand"));
    put_in_place(&s, false);
    return plan_version(&s, key, goes_back)->restores;
}
