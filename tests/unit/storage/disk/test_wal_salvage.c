/* A salvage delivers every record before a cut or a bad block, wherever that is. */
#include "rig.h"

#include <errno.h>

TEST_DEFAULTS(.unless = UNDER_THREAD_SANITIZER);

#define ENTRIES       10
#define HEAD_BYTES    96
#define ENTRY_BYTES   56
#define WRITTEN_BYTES (HEAD_BYTES + ENTRIES * ENTRY_BYTES)

static struct diskio sound;
static uint64_t sound_bytes; /* the damage begins here */
static unsigned bad_reads;

static ssize_t read_to_bad_block(void *ctx, int fd, void *bytes, size_t n, uint64_t from)
{
    if (from + n <= sound_bytes)
        return sound.pread(ctx, fd, bytes, n, from);
    bad_reads++;
    return -EIO;
}

static ssize_t read_to_cut(void *ctx, int fd, void *bytes, size_t n, uint64_t from)
{
    uint64_t left = from < sound_bytes ? sound_bytes - from : 0;

    return sound.pread(ctx, fd, bytes, n < left ? n : (size_t)left, from);
}

static int size_to_cut(void *ctx CP_UNUSED, int fd CP_UNUSED, uint64_t *bytes)
{
    *bytes = sound_bytes;
    return 0;
}

static int count_entry(void *entries, const struct wal_place *place CP_UNUSED,
                       const struct wal_record *record, struct err *e CP_UNUSED)
{
    *(uint64_t *)entries += record->type == WAL_ENTRY;
    return 0;
}

TEST(only_a_salvage_delivers_the_records_before_the_damage, .times = 4)
{
    bool is_cut = (_i & 1) != 0, salvages = (_i & 2) != 0;
    struct rig r;

    rig_init(&r, 1, 65536);
    ck_assert_int_eq(rig_open(&r), 0);
    for (uint64_t i = 1; i <= ENTRIES; i++)
        rig_wait(&r, rig_entry(&r, i, 1, "0123456789abcdef", 16));
    rig_close(&r);
    sound = r.calls;

    struct diskio damaged = sound;

    damaged.pread = is_cut ? read_to_cut : read_to_bad_block;
    damaged.size = is_cut ? size_to_cut : sound.size;
    for (sound_bytes = HEAD_BYTES; sound_bytes < WRITTEN_BYTES + ENTRY_BYTES;
         sound_bytes += rig_step()) {
        uint64_t entries = 0;
        struct wal_info info;
        struct wal_look look = {.dir = r.conf.dir,
                                .io = &damaged,
                                .record = count_entry,
                                .ctx = &entries,
                                .salvages = salvages};

        bad_reads = 0;
        ck_assert_int_eq(wal_look(&look, &info, &r.err), is_cut ? ERR_CORRUPT : -EIO);
        ck_assert_int_eq(info.has_bad_block, !is_cut);
        ck_assert_uint_eq(entries, salvages ? (sound_bytes - HEAD_BYTES) / ENTRY_BYTES : 0);
        ck_assert_uint_le(bad_reads, 3); /* each can take seconds on a real disk */
    }
    rig_fini(&r);
}
