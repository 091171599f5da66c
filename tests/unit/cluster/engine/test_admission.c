/* admission: which writes the leader refuses or holds back, and when the key history gives way. */
#include "engine_rig.h"

#include "base/mem.h"
#include "cluster/engine/parts_priv.h"
#include "data/codec/command.h"
#include "data/codec/txn.h"
#include "data/store/history/past_rules.h"

#include <stdio.h>
#include <string.h>

#define KIB UINT64_C(1024)

static struct memory_budget budget;
static char filler[8 * MIB];

static void turn_with_disk(void)
{
    fx_fake.mono += (uint64_t)NS_PER_MS;
    (void)wal_step(fx.engine->env.wal);
    engine_step(fx.engine);
}

static void await_responses(unsigned n)
{
    while (fx.n_done < n)
        turn_with_disk();
}

static enum v2_code run(struct command c)
{
    fx_free_done();
    fx_propose_command(&c);
    await_responses(1);
    return fx.done[0]->code;
}

static struct command put(const char *path, size_t value_bytes)
{
    memset(filler, 'v', value_bytes);
    return (struct command){
        .kind = COMMAND_STORE,
        .op = {.verb = OP_PUT, .path = span_of(path), .value = span_make(filler, value_bytes)}};
}

static struct store_stats stats(void)
{
    struct store_stats s;
    store_stats(fx.engine->state.store, &s);
    return s;
}

/* Lowers the data limit, as a member does whose process is too large, so that little fills it. */
static void leave_room(uint64_t bytes)
{
    budget.data_limit_bytes = stats().data_bytes + bytes;
    fx.engine->admission.credit_bytes = 0;
}

static enum admission_verdict judge(struct command c, uint64_t ahead_bytes)
{
    struct memory_shortage why;
    struct blob *command = command_encode(&c);
    enum admission_verdict verdict =
        admission_judge(&fx.engine->admission, command, ahead_bytes, &why);
    blob_unref(command);
    return verdict;
}

static void setup(void)
{
    fx_setup_clocked();
    fx_stop();
    memory_budget_init(&budget, 64 * MIB);
    fx.memory = &budget;
    fx_start_on(&fx_fake_clock);
    ck_assert_int_eq(run(put("/first", 1)), V2_OK);
    fx_free_done();
}

static void teardown(void)
{
    fx_free_done();
    fx_teardown();
}

TEST_DEFAULTS(.setup = setup, .teardown = teardown);

/* ---- the data limit ---- */

TEST(admission_refuses_growth_beyond_the_data_limit)
{
    leave_room(100 * KIB);
    ck_assert_int_eq(run(put("/a", 60 * KIB)), V2_OK);
    uint64_t last_index = consensus_last_index(fx.engine->env.consensus);

    ck_assert_int_eq(run(put("/b", 60 * KIB)), V2_NO_MEMORY);
    ck_assert_ptr_nonnull(strstr(buf_cstr(&fx.done[0]->cause), "in 64 MiB of memory: delete keys"));
    ck_assert_uint_eq(consensus_last_index(fx.engine->env.consensus), last_index);
    ck_assert_uint_eq(budget.refused_writes, 1);

    ck_assert_int_eq(run(put("/b", 30 * KIB)), V2_OK);
}

TEST(admission_lets_a_full_member_replace_and_delete)
{
    struct command delete = {.kind = COMMAND_STORE, .op = {.verb = OP_DELETE, .path = SPAN("/a")}};
    ck_assert_int_eq(run(put("/a", 60 * KIB)), V2_OK);
    leave_room(0);
    ck_assert_int_eq(run(put("/b", 1)), V2_NO_MEMORY);
    ck_assert_int_eq(run(put("/a", 60 * KIB + 1)), V2_NO_MEMORY);
    ck_assert_int_eq(run(put("/a", 60 * KIB)), V2_OK);
    ck_assert_int_eq(run(delete), V2_OK);
    ck_assert_int_eq(run(put("/b", 60 * KIB)), V2_OK);
}

#define NAME "00000000000000000001"

/* A transaction deletes one key, unless that is NULL, and writes two. */
static const struct {
    const char *deleted, *written[2];
    size_t value_bytes;
    enum admission_verdict verdict;
} job_writes[] = {
    {NULL, {"/q/_copse-claim-" NAME, "/q/_copse-attempt-" NAME}, 100, ADMISSION_ACCEPT},
    {"/q/" NAME, {"/q/failed/" NAME, "/q/failed/_copse-reason-" NAME}, 100, ADMISSION_ACCEPT},
    {NULL, {"/q/_copse-claim-" NAME, "/q/_copse-attempt-" NAME}, 9 * KIB, ADMISSION_REFUSE},
    {NULL, {"/r/" NAME, "/r/_copse-claim-" NAME}, 100, ADMISSION_REFUSE},
    {"/q/" NAME, {"/q/result", "/q/_copse-claim-" NAME}, 100, ADMISSION_REFUSE},
    {NULL, {"/q/_copse-id-a-" NAME, "/q/_copse-claim-" NAME}, 100, ADMISSION_REFUSE},
};

TEST(admission_gives_only_workers_some_room_in_a_full_store, .times = CP_COUNT(job_writes))
{
    SCOPED(txn) t = {0};
    SCOPED(buf) packed = {0};
    ck_assert_int_eq(run(put("/a", MIB)), V2_OK);
    ck_assert_int_eq(run(put("/q/" NAME, 1)), V2_OK);
    leave_room(0);
    if (job_writes[_i].deleted != NULL)
        txn_list_add(&t.then)->op =
            (struct store_op){OP_DELETE, .path = span_of(job_writes[_i].deleted)};
    for (size_t i = 0; i < 2; i++)
        txn_list_add(&t.then)->op = put(job_writes[_i].written[i], job_writes[_i].value_bytes).op;
    struct command c = {.kind = txn_pack(&packed, &t)};
    c.txn = buf_as_span(&packed);
    ck_assert_int_eq(judge(c, 0), job_writes[_i].verdict);
}

TEST(admission_refuses_a_write_whose_copies_do_not_fit)
{
    ck_assert_uint_gt(budget.data_limit_bytes, stats().data_bytes + sizeof(filler) + KIB);
    ck_assert_int_eq(run(put("/a", sizeof(filler))), V2_NO_MEMORY);
    ck_assert_ptr_nonnull(strstr(buf_cstr(&fx.done[0]->cause), "write less at a time"));
}

/* ---- earlier growth ---- */

/* Each write fits alone. Whether the second adds data shows only once the first is applied. */
TEST(admission_waits_for_the_growth_of_earlier_writes, .times = 2)
{
    static const struct {
        const char *path;
        enum v2_code code;
    } seconds[] = {{"/b", V2_NO_MEMORY}, {"/a", V2_OK}};
    uint64_t last_index = consensus_last_index(fx.engine->env.consensus);
    leave_room(100 * KIB);
    fx_propose(put("/a", 60 * KIB).op);
    fx_propose(put(seconds[_i].path, 60 * KIB).op);
    for (unsigned turn = 0; turn < 3; turn++) {
        fx_fake.mono += 100 * (uint64_t)NS_PER_MS;
        engine_step(fx.engine);
    }
    ck_assert_uint_eq(consensus_last_index(fx.engine->env.consensus), last_index + 1);
    ck_assert_uint_eq(fx.n_done, 0);

    await_responses(2);
    ck_assert_int_eq(fx.done[0]->code, V2_OK);
    ck_assert_int_eq(fx.done[1]->code, seconds[_i].code);
}

/* Small writes pass on credit far from the limit. Near it, each of them has to count. */
TEST(admission_keeps_a_burst_of_small_writes_within_the_data_limit)
{
    enum { WRITES = 300 };
    char path[32];
    leave_room(20 * KIB);
    for (unsigned i = 0; i < WRITES; i++) {
        snprintf(path, sizeof(path), "/d%u/k", i);
        fx_propose(put(path, 1).op);
    }
    await_responses(WRITES);
    ck_assert_uint_le(stats().data_bytes, budget.data_limit_bytes);
    ck_assert_uint_gt(stats().data_bytes + KIB, budget.data_limit_bytes);
}

/* ---- the trickle ---- */

/* First a snapshot is behind, and then too many bytes are on their way. */
TEST(admission_lets_small_writes_trickle_while_large_ones_wait, .times = 2)
{
    uint64_t ahead_bytes = _i == 0 ? 0 : 8 * MIB;
    fx.engine->memory_use.slows_writes = _i == 0;
    ck_assert_int_eq(judge(put("/large", 40 * KIB), ahead_bytes), ADMISSION_WAIT);
    for (unsigned period = 0; period < 2; period++) {
        for (unsigned i = 0; i < 3; i++)
            ck_assert_int_eq(judge(put("/small", 10 * KIB), ahead_bytes), ADMISSION_ACCEPT);
        fx.engine->env.now_ms += 99;
        ck_assert_int_eq(judge(put("/small", 10 * KIB), ahead_bytes), ADMISSION_WAIT);
        ck_assert_int_eq(judge(put("/tiny", 1), ahead_bytes), ADMISSION_ACCEPT);
        fx.engine->env.now_ms += 1;
    }
    fx.engine->memory_use.slows_writes = false;
    ck_assert_int_eq(judge(put("/large", 40 * KIB), 0), ADMISSION_ACCEPT);
}

/* ---- the key history ---- */

static uint64_t history_bytes_of(const char *path)
{
    return past_rule_of(past_rules(fx.engine->state.store), span_of(path))->used;
}

static void keep_history(const char *directory)
{
    struct past_op rule = {.verb = PAST_KEEP, .key = span_of(directory), .bytes = MIB};
    ck_assert_int_eq(run((struct command){.kind = COMMAND_HISTORY, .history = rule}), V2_OK);
}

/* The member is full. Most of its data is the history of /busy, and some is that of /archive. */
static void setup_history(void)
{
    setup();
    keep_history("/archive");
    keep_history("/busy");
    for (unsigned i = 0; i < 11; i++) {
        ck_assert_int_eq(run(put("/archive/k", 2 * KIB + i)), V2_OK);
        ck_assert_int_eq(run(put("/busy/k", 10 * KIB + i)), V2_OK);
    }
    leave_room(0);
}

TEST(admission_compacts_the_largest_history_for_new_data, .setup = setup_history)
{
    uint64_t archive_bytes = history_bytes_of("/archive"), busy_bytes = history_bytes_of("/busy");
    ck_assert_int_eq(run(put("/new", 30 * KIB)), V2_OK);
    ck_assert_uint_le(stats().data_bytes, budget.data_limit_bytes);
    ck_assert_uint_eq(history_bytes_of("/archive"), archive_bytes);
    ck_assert_uint_gt(history_bytes_of("/busy"), busy_bytes / 2);
}

TEST(admission_asks_for_one_compaction_until_it_seems_lost, .setup = setup_history)
{
    ck_assert_int_eq(judge(put("/new", 30 * KIB), 0), ADMISSION_COMPACT);
    ck_assert_span_eq(fx.engine->admission.compaction.key, SPAN("/busy"), "compacted");
    fx.engine->env.now_ms += 499;
    ck_assert_int_eq(judge(put("/new", 30 * KIB), 0), ADMISSION_WAIT);
    fx.engine->env.now_ms += 1;
    ck_assert_int_eq(judge(put("/new", 30 * KIB), 0), ADMISSION_COMPACT);
}

TEST(admission_keeps_the_history_if_the_write_would_not_fit_anyway, .setup = setup_history)
{
    uint64_t history_bytes = stats().history_bytes;
    ck_assert_int_eq(run(put("/new", history_bytes + KIB)), V2_NO_MEMORY);
    ck_assert_uint_eq(stats().history_bytes, history_bytes);
}

TEST(admission_lets_a_change_replace_the_oldest_of_a_full_history, .setup = setup_history)
{
    uint64_t archive_bytes = history_bytes_of("/archive");
    ck_assert_int_eq(run(put("/busy/k", 10 * KIB)), V2_OK);
    ck_assert_uint_le(stats().data_bytes, budget.data_limit_bytes);
    ck_assert_uint_eq(history_bytes_of("/archive"), archive_bytes);
}
