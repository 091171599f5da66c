/* engine: its waiting requests and what it says while it reads, each alone. */
#include "engine_rig.h"

#include "cluster/engine/guards/lineage.h"
#include "cluster/engine/requests/pending_writes.h"
#include "cluster/recovery/read_progress.h"

TEST(waiting_finds_by_number)
{
    struct pending_writes w;
    static struct proposal p[5000];
    pending_writes_init(&w, UINT64_MAX - 100); /* numbers may wrap */
    for (unsigned i = 0; i < 5000; i++) {
        p[i].deadline_ns = i;
        ck_assert_uint_eq(pending_writes_add(&w, &p[i]), UINT64_MAX - 100 + i);
    }
    ck_assert_ptr_null(pending_writes_take(&w, UINT64_MAX - 101));
    ck_assert_ptr_null(pending_writes_take(&w, UINT64_MAX - 100 + 5000));
    ck_assert_ptr_eq(pending_writes_take(&w, UINT64_MAX - 100 + 3000), &p[3000]);
    ck_assert_ptr_null(pending_writes_take(&w, UINT64_MAX - 100 + 3000));
    ck_assert_ptr_eq(pending_writes_expired(&w, 1), &p[0]);
    ck_assert_ptr_eq(pending_writes_expired(&w, 1), &p[1]);
    ck_assert_ptr_null(pending_writes_expired(&w, 1));
    ck_assert_uint_eq(pending_writes_deadline_ns(&w), 2);
    for (unsigned i = 2; i < 5000; i++)
        if (i != 3000)
            ck_assert_ptr_eq(pending_writes_expired(&w, UINT64_MAX - 1), &p[i]);
    ck_assert_uint_eq(pending_writes_deadline_ns(&w), UINT64_MAX);
    pending_writes_fini(&w);
}

TEST(a_write_that_was_held_back_times_out_at_its_own_deadline)
{
    static const uint64_t due_s[] = {10, 5, 11, 3, 4};
    static struct proposal p[CP_COUNT(due_s)];
    const uint64_t second = NS_PER_S;
    struct pending_writes w;
    pending_writes_init(&w, 0);
    for (unsigned i = 0; i < CP_COUNT(due_s); i++) {
        p[i].deadline_ns = due_s[i] * second;
        ck_assert_uint_eq(pending_writes_add(&w, &p[i]), i);
    }
    ck_assert_uint_eq(pending_writes_deadline_ns(&w), 3 * second);
    ck_assert_ptr_null(pending_writes_expired(&w, 3 * second - 1));
    ck_assert_ptr_eq(pending_writes_expired(&w, 3 * second), &p[3]);
    ck_assert_ptr_null(pending_writes_expired(&w, 3 * second));
    ck_assert_uint_eq(pending_writes_deadline_ns(&w), 4 * second);
    ck_assert_ptr_eq(pending_writes_take(&w, 4), &p[4]); /* applied in time */
    ck_assert_ptr_null(pending_writes_expired(&w, 4 * second));
    ck_assert_uint_eq(pending_writes_deadline_ns(&w), 5 * second);
    ck_assert_ptr_eq(pending_writes_expired(&w, 9 * second), &p[1]);
    ck_assert_ptr_null(pending_writes_expired(&w, 9 * second));
    ck_assert_uint_eq(pending_writes_deadline_ns(&w), 10 * second);
    pending_writes_fini(&w);
}

TEST(progress_is_told_once_a_second)
{
    struct progress p;
    fx_fake.mono = 5 * (uint64_t)NS_PER_S;
    progress_begin(&p, &fx_fake_clock, "a file");
    ck_assert(!progress_note(&p, 0, 10));
    fx_fake.mono += PROGRESS_NS - 1;
    ck_assert(!progress_note(&p, 5, 10));
    fx_fake.mono++;
    ck_assert(progress_note(&p, 5, 10));
    ck_assert(!progress_note(&p, 6, 10));
    fx_fake.mono += 3 * PROGRESS_NS;
    ck_assert(progress_note(&p, 1000, 0));
    ck_assert(!progress_note(&p, 1001, 0));
}

TEST(a_lineage_differs_only_where_it_is_known)
{
    const struct lineage own = {.n = 2, .terms = {{2, 5, 22}, {3, 10, 33}}};
    struct lineage other = own;
    other.terms[1].id = 44;
    ck_assert_int_eq(lineage_compare(&own, &other, 5), LINEAGE_DIFFERENT);
    other.terms[1].id = 0;
    ck_assert_int_eq(lineage_compare(&own, &other, 12), LINEAGE_SAME);
    for (uint64_t i = 0; i < LINEAGE_TERMS; i++) {
        lineage_add_term(&other, (struct lineage_term){4 + i, 12 + i, 55});
        ck_assert_int_eq(lineage_compare(&own, &other, 11),
                         i + 1 < LINEAGE_TERMS ? LINEAGE_SAME : LINEAGE_UNKNOWN);
        ck_assert_int_eq(lineage_compare(&own, &other, 12), LINEAGE_DIFFERENT);
    }
}

TEST(a_snapshot_takes_only_a_lineage_that_fits)
{
    const struct lineage leader = {.n = 3, .terms = {{2, 5, 22}, {3, 10, 33}, {4, 20, 44}}};
    struct lineage own;
    lineage_rebase(&own, 15, 3, &leader);
    ck_assert(own.n == 2 && own.terms[1].id == 33);
    lineage_rebase(&own, 15, 2, &leader);
    ck_assert(own.n == 1 && own.terms[0].first == 15 && own.terms[0].id == 0);
}
