/* engine: a whole member without HTTP: writes from another thread, restarts, damaged snapshots. */
#include "engine_rig.h"

#include "base/mem.h"
#include "cluster/engine/status.h"
#include "storage/disk/snapfile.h"

#include <stdio.h>

TEST_DEFAULTS(.setup = fx_setup, .teardown = fx_teardown);

TEST(first_write_is_index_4)
{
    struct proposal *p = fx_run(fx_put("/a", "1"));
    ck_assert_int_eq(p->code, V2_OK);
    ck_assert_uint_eq(p->etcd_index, 4); /* as a fresh etcd: contract, keys */
    ck_assert(span_starts(event_json(p->event),
                          SPAN("{\"action\":\"set\",\"node\":{\"key\":\"/a\",\"value\":\"1\"")));
    ck_assert_uint_gt(p->raft_index, 0);
    char value[16];
    ck_assert(rig_get(fx.engine, "/a", value, sizeof(value)));
    ck_assert_str_eq(value, "1");
    fx_free_done();
}

TEST(refusal_costs_no_index)
{
    struct store_op op = fx_put("/a", "1");
    op.exist = OP_EXIST_YES;
    struct proposal *p = fx_run(op);
    ck_assert_int_eq(p->code, V2_KEY_NOT_FOUND);
    ck_assert_uint_eq(p->etcd_index, 3);
    ck_assert(span_eq(buf_as_span(&p->cause), SPAN("/a")));
    ck_assert_uint_eq(fx_run(fx_put("/a", "1"))->etcd_index, 4);
    fx_free_done();
}

TEST(restart_brings_everything_back)
{
    char path[32], value[32];
    for (int i = 0; i < 1000; i++) {
        snprintf(path, sizeof(path), "/d/k%d", i);
        snprintf(value, sizeof(value), "v%d", i);
        fx_propose(fx_put(path, value));
    }
    fx_wait_done(1000);
    uint64_t last = 0;
    for (unsigned i = 0; i < fx.n_done; i++)
        last = fx.done[i]->etcd_index > last ? fx.done[i]->etcd_index : last;
    fx_free_done();
    for (int round = 0; round < 2; round++) {
        fx_stop();
        fx_start();
        ck_assert(rig_get(fx.engine, "/d/k999", value, sizeof(value)));
        ck_assert_str_eq(value, "v999");
        ck_assert_uint_eq(fx_run(fx_put("/x", "y"))->etcd_index, ++last);
    }
    fx_free_done();
}

TEST(restart_from_snapshot_and_log)
{
    char path[32], value[32];
    unsigned written = 0;
    fx_stop();
    fx.snapshot_count = 20;
    fx_start();
    struct store_op op = fx_put("/ttl", "x");
    op.flags = OP_HAS_TTL;
    op.ttl_s = 1000000;
    fx_run(op);
    fx_write_until_snapshot(2, &written);
    for (int i = 0; i < 5; i++) { /* behind the snapshot, in the log alone */
        snprintf(path, sizeof(path), "/s/k%u", written++);
        (void)fx_run(fx_put(path, path));
    }
    uint64_t last = fx.done[0]->etcd_index;
    for (int round = 0; round < 3; round++) {
        fx_stop();
        fx_start();
        for (unsigned i = 0; i < written; i++) {
            snprintf(path, sizeof(path), "/s/k%u", i);
            ck_assert_msg(rig_get(fx.engine, path, value, sizeof(value)), "%s is gone", path);
            ck_assert_str_eq(value, path);
        }
        ck_assert(rig_get(fx.engine, "/ttl", value, sizeof(value)));
        ck_assert_uint_eq(fx_run(fx_put("/s/again", "y"))->etcd_index, ++last);
    }
    fx_stop(); /* or one more may be there, just before the oldest goes */
    ck_assert_uint_le(rig_files(fx.path, "snap", ".jsonl"), 2);
    fx_start();
    fx_free_done();
}

static uint64_t snapshot_index(void)
{
    struct engine_figures f;
    engine_figures(fx.engine, &f);
    return f.now[FIGURE_SNAPSHOT_INDEX];
}

/* What is forgotten goes on ahead of each snapshot: that counts all the same, and only then does
 * the log on the disk become shorter. */
TEST(snapshots_count_behind_what_is_forgotten)
{
    char path[32], value[32];
    unsigned written = 0;
    fx_stop();
    fx.forget_entries = 1;
    fx.segment_bytes = 4096;
    fx_start();
    for (; written < 100; written++) {
        snprintf(path, sizeof(path), "/s/k%u", written);
        (void)fx_run(fx_put(path, path));
    }
    ck_assert_uint_eq(rig_files(fx.path, "wal", "-0000000000000001.wal"), 1);
    fx_stop();
    fx.snapshot_count = 20;
    fx_start();
    while (snapshot_index() == 0 || rig_files(fx.path, "wal", "-0000000000000001.wal") > 0) {
        snprintf(path, sizeof(path), "/s/k%u", written++);
        (void)fx_run(fx_put(path, path));
    }
    fx_stop();
    fx_start();
    for (unsigned i = 0; i < written; i++) {
        snprintf(path, sizeof(path), "/s/k%u", i);
        ck_assert_msg(rig_get(fx.engine, path, value, sizeof(value)), "%s is gone", path);
    }
    fx_free_done();
}

/* The newest snapshot is damaged: the one before it and the log bring everything back. */
TEST(damaged_snapshot_is_passed_over)
{
    char path[160], value[32];
    unsigned written = 0;
    struct snapfile_list list;
    struct err e;
    fx_stop();
    fx.snapshot_count = 20;
    fx_start();
    fx_write_until_snapshot(2, &written);
    fx_stop();
    ck_assert_int_eq(snapfile_find(&diskio_system, fx.snap, &list, &e), 0);
    char *file = snapfile_path(fx.snap, list.v[0]);
    FILE *f = fopen(file, "r+b");
    ck_assert_ptr_nonnull(f);
    fseek(f, 100, SEEK_SET);
    fputc('!', f);
    fclose(f);
    mem_free(file);
    snapfile_list_fini(&list);
    fx_start();
    for (unsigned i = 0; i < written; i++) {
        snprintf(path, sizeof(path), "/s/k%u", i);
        ck_assert_msg(rig_get(fx.engine, path, value, sizeof(value)), "%s is gone", path);
    }
    ck_assert_uint_eq(rig_files(fx.path, "snap", ".bad"), 1);
    fx_free_done();
}
