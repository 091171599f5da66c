/* memory: the least of all limits that apply, wherever a system keeps them. */

#include "base/memory/memory.h"
#include "base/memory/memory_budget.h"
#include "test.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define MB 1048576

static void put(const char *root, const char *path, const char *text)
{
    char command[512];

    snprintf(command, sizeof(command), "mkdir -p \"$(dirname %s%s)\" && printf '%s' >%s%s", root,
             path, text, root, path);
    ck_assert_int_eq(system(command), 0);
}

static const struct {
    const char *groups; /* /proc/self/cgroup */
    const char *path[2], *limit[2];
    uint64_t want_mb; /* 0: what the machine has */
} rows[] = {
    {"", {NULL}, {NULL}, 0},
    {"0::/a/b\\n", {"/sys/fs/cgroup/a/b/memory.max"}, {"max\\n"}, 0},
    {"0::/a/b\\n", {"/sys/fs/cgroup/a/b/memory.max"}, {"67108864\\n"}, 64},
    /* the unit above has less */
    {"0::/a/b\\n",
     {"/sys/fs/cgroup/a/b/memory.max", "/sys/fs/cgroup/a/memory.max"},
     {"67108864\\n", "33554432\\n"},
     32},
    /* MemoryHigh= of a unit */
    {"0::/a/b\\n",
     {"/sys/fs/cgroup/a/b/memory.max", "/sys/fs/cgroup/a/memory.high"},
     {"67108864\\n", "33554432\\n"},
     32},
    /* in a container: its own group is the root */
    {"0::/\\n", {"/sys/fs/cgroup/memory.max"}, {"67108864\\n"}, 64},
    {"5:cpu:/x\\n4:memory:/docker/1\\n0::/x\\n",
     {"/sys/fs/cgroup/memory/memory.limit_in_bytes"},
     {"67108864\\n"},
     64},
    {"4:memory:/u\\n",
     {"/sys/fs/cgroup/memory/memory.limit_in_bytes",
      "/sys/fs/cgroup/memory/u/memory.limit_in_bytes"},
     {"9223372036854771712\\n", "67108864\\n"},
     64},
};

TEST(least_limit_counts, .times = CP_COUNT(rows))
{
    char root[] = "/tmp/copse-memory-XXXXXX", command[64];
    uint64_t machine = memory_limit("/nonexistent");

    ck_assert_uint_gt(machine, 64 * MB);
    ck_assert_ptr_nonnull(mkdtemp(root));
    put(root, "/proc/self/cgroup", rows[_i].groups);
    for (int i = 0; i < 2 && rows[_i].path[i] != NULL; i++)
        put(root, rows[_i].path[i], rows[_i].limit[i]);
    ck_assert_uint_eq(memory_limit(root), rows[_i].want_mb > 0 ? rows[_i].want_mb * MB : machine);
    snprintf(command, sizeof(command), "rm -r %s", root);
    ck_assert_int_eq(system(command), 0);
}

TEST(the_data_limit_follows_the_resident_size)
{
    static const struct {
        uint64_t resident, data, data_limit;
        bool exhausted;
    } steps[] = {{900, 600, 744, false}, {910, 610, 610, false}, {910, 500, 610, false},
                 {960, 550, 610, true},  {870, 500, 610, false}, {850, 500, 744, false}};
    struct memory_budget budget;

    memory_budget_init(&budget, 1000 * MIB);
    bool measures = memory_ceiling(&budget) != UINT64_MAX; /* not under a sanitizer */
    for (size_t i = 0; i < CP_COUNT(steps); i++) {
        memory_budget_measured(&budget, steps[i].resident * MIB, steps[i].data * MIB);
        ck_assert_uint_eq(budget.data_limit_bytes / MIB, measures ? steps[i].data_limit : 744);
        ck_assert_int_eq(memory_is_exhausted(&budget), measures && steps[i].exhausted);
    }
}

TEST(connections_divide_the_memory_for_unsent_responses)
{
    struct memory_budget budget;

    memory_budget_init(&budget, 64 * MIB); /* a quarter of the spare memory is 12 MiB */
    budget.queued_bytes = 3 * MIB - 1;
    ck_assert_uint_eq(memory_for_unsent(&budget, 100000), MEMORY_UNSENT_MAX_BYTES);
    budget.queued_bytes = 50 * MIB;
    ck_assert_uint_eq(memory_for_unsent(&budget, 1), MEMORY_UNSENT_MAX_BYTES);
    ck_assert_uint_eq(memory_for_unsent(&budget, 12), MIB);
    ck_assert_uint_eq(memory_for_unsent(&budget, 13), MIB / 2);
    ck_assert_uint_eq(memory_for_unsent(&budget, 100000), MEMORY_UNSENT_MIN_BYTES);
    budget.beyond_limit_bytes = 88 * MIB;
    ck_assert_uint_eq(memory_for_unsent(&budget, 100), MIB);
    ck_assert_uint_eq(memory_for_unsent(&budget, 101), MIB / 2);
}
