/* wal: the batch that a clean stop writes after the last one. */
#include "rig.h"

#include <errno.h>

TEST_DEFAULTS(.setup = rig_quiet, .teardown = rig_loud);

#define SEGMENT_BYTES 4096
#define ENTRY_AT      (96 + 40) /* after the head and a state */

static void open_and_write(struct rig *r, size_t entry_bytes)
{
    static const char payload[SEGMENT_BYTES];
    ck_assert_int_eq(rig_open(r), 0);
    rig_state(r, 3, 7);
    rig_wait(r, rig_entry(r, 1, 3, payload, entry_bytes - 40));
}

static void seal(struct rig *r)
{
    wal_close_sealed(r->wal);
    r->wal = NULL;
}

/* In the second run the entry fills its segment, so that the seal needs the next one. */
TEST(a_seal_proves_damage_to_the_last_write, .times = 2)
{
    struct rig r;
    size_t len;
    rig_init(&r, 1, SEGMENT_BYTES);
    open_and_write(&r, _i == 0 ? 48 : SEGMENT_BYTES - ENTRY_AT);
    seal(&r);
    faultio_power_off_at(r.io, 0);
    faultio_power_on(r.io, false);
    ck_assert_int_eq(rig_open(&r), 0);
    ck_assert_uint_eq(r.info.segments, _i == 0 ? 1 : 2);
    const struct rig_record *last = &r.found.v[r.found.n - 1];
    ck_assert(last->type == WAL_STATE && last->a == 3 && last->b == 7);
    rig_close(&r);

    faultio_bytes(r.io, rig_segment(&r, 0), &len)[ENTRY_AT + 44] ^= 1;
    ck_assert_int_eq(rig_open(&r), ERR_CORRUPT);
    rig_fini(&r);
}

/* In the first run the disk is known to be full. In the second, the seal is the first to notice. */
TEST(a_full_disk_gets_no_seal, .times = 2)
{
    struct rig r;
    rig_init(&r, 1, SEGMENT_BYTES);
    faultio_space(r.io, SEGMENT_BYTES);
    open_and_write(&r, _i == 0 ? SEGMENT_BYTES / 2 : 48);
    if (_i == 0)
        rig_wait_full(&r, true);
    else
        faultio_fail(r.io, FAULT_PWRITE, 1, ENOSPC);
    seal(&r);
    ck_assert_int_eq(rig_open(&r), 0);
    ck_assert_int_eq(r.found.v[r.found.n - 1].type, WAL_ENTRY);
    rig_fini(&r);
}
