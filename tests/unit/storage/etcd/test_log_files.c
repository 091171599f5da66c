/* The log: what is read of it when it is whole, cut or damaged. */
#include "storage/etcd/log_files.h"
#include "storage/etcd/protobuf.h"
#include "messages.h"
#include "rig.h"

struct fixture {
    struct buf file, notes;
    struct log_files log;
    struct etcd_conf conf;
    struct err e;
    uint32_t crc;
    size_t end[8]; /* of the first records */
};

/* A checksum record and entries 1 to 5. */
static void setup(struct fixture *f)
{
    *f = (struct fixture){.conf = {.note = take_note}};
    message_record(&f->file, &f->crc, 4, SPAN(""));
    f->end[0] = f->file.len;
    for (uint64_t i = 1; i <= 5; i++) {
        message_entry(&f->file, &f->crc, i, "PUT", "/1/a", "value");
        f->end[i] = f->file.len;
    }
}

static int take_bytes(struct fixture *f, const struct buf *bytes, bool is_last)
{
    struct mapped_file file = {.bytes = buf_as_span(bytes), .used = bytes->len};
    while (file.used > 0 && bytes->ptr[file.used - 1] == 0)
        file.used--;
    f->conf.ctx = &f->notes;
    return log_files_take(&f->log, &file, "x.wal", is_last, &f->conf, &f->e);
}

static int take(struct fixture *f, bool is_last)
{
    return take_bytes(f, &f->file, is_last);
}

static void teardown(struct fixture *f)
{
    log_files_close(&f->log);
    buf_fini(&f->file);
    buf_fini(&f->notes);
}

TEST(whole)
{
    struct fixture f;
    setup(&f);
    f.log.base = 2; /* a snapshot has the first two */
    buf_reserve(&f.file, 4096);
    memset(f.file.ptr + f.file.len, 0, 4096);
    f.file.len += 4096; /* room that was not used */
    ck_assert_int_eq(take(&f, true), 0);
    ck_assert_uint_eq(f.log.n, 3);
    ck_assert_uint_eq(f.notes.len, 0);
    teardown(&f);
}

TEST(later_entries_replace)
{
    struct fixture f;
    struct protobuf last;
    setup(&f);
    uint32_t crc;
    ck_assert_int_eq(take(&f, false), 0);
    crc = f.log.crc;
    struct buf next = {0};
    message_record(&next, &crc, 4, SPAN(""));
    message_entry(&next, &crc, 3, "PUT", "/1/b", "other");
    ck_assert_int_eq(take_bytes(&f, &next, true), 0);
    ck_assert_uint_eq(f.log.n, 3);
    ck_assert(protobuf_read(f.log.entries[2], &last));
    ck_assert(memmem(last.bytes[4].ptr, last.bytes[4].len, "/1/b", 4) != NULL);
    buf_fini(&next);
    teardown(&f);
}

TEST(entry_within_the_snapshot_replaces_later_ones)
{
    struct fixture f;
    setup(&f);
    f.log.base = 2;
    message_entry(&f.file, &f.crc, 2, "PUT", "/1/b", "other");
    ck_assert_int_eq(take(&f, true), 0);
    ck_assert_uint_eq(f.log.n, 0);
    teardown(&f);
}

TEST(snapshot_of_a_later_term_replaces_entries)
{
    struct fixture f;
    setup(&f);
    f.log.base = 2;
    ck_assert_int_eq(take(&f, true), 0);
    log_files_drop_outdated(&f.log, 1);
    ck_assert_uint_eq(f.log.n, 3);
    log_files_drop_outdated(&f.log, 2);
    ck_assert_uint_eq(f.log.n, 0);
    teardown(&f);
}

TEST(missing_entry)
{
    struct fixture f;
    setup(&f);
    uint32_t crc = 0;
    buf_clear(&f.file);
    message_record(&f.file, &crc, 4, SPAN(""));
    message_entry(&f.file, &crc, 2, "PUT", "/1/a", "value");
    ck_assert_int_eq(take(&f, true), ERR_CORRUPT);
    ck_assert_str_eq(f.e.text, "entry 1 is missing");
    teardown(&f);
}

/* Cut anywhere: that is an incomplete write of the newest file, and damage in any other. */
TEST(cut)
{
    for (size_t i = 1;; i++) {
        struct fixture f;
        setup(&f);
        size_t records = 0;
        bool more = i < f.file.len;
        while (records < 5 && f.end[records] <= i)
            records++;
        bool at_end = records > 0 && f.end[records - 1] == i;
        f.file.len = i;
        if (more)
            ck_assert_int_eq(take(&f, true), 0);
        ck_assert_uint_eq(f.log.n, !more || records == 0 ? 0 : records - 1);
        if (more)
            ck_assert_int_eq(f.notes.len == 0, at_end);
        teardown(&f);
        setup(&f);
        f.file.len = i;
        if (more)
            ck_assert_int_eq(take(&f, false), at_end ? 0 : ERR_CORRUPT);
        teardown(&f);
        if (!more)
            break;
    }
}

/* A sector of zeros ends the log for etcd, which then loses all behind it. */
TEST(zeroed_in_the_middle)
{
    struct fixture f;
    setup(&f);
    memset(f.file.ptr + f.end[1], 0, f.end[2] - f.end[1]);
    ck_assert_int_eq(take(&f, true), ERR_CORRUPT);
    ck_assert_ptr_nonnull(strstr(f.e.text, "damaged at offset"));
    ck_assert_uint_eq(f.log.n, 1);
    teardown(&f);
}

TEST(each_byte_changed)
{
    struct fixture f;
    setup(&f);
    for (size_t i = f.end[0]; i < f.end[3]; i++) {
        struct fixture g;
        setup(&g);
        g.file.ptr[i] = (char)(g.file.ptr[i] ^ 0x10);
        int rv = take(&g, true);
        bool in_padding = rv == 0 && g.log.n == 5;
        ck_assert_msg(in_padding || rv == ERR_CORRUPT, "byte %zu: %d", i, rv);
        teardown(&g);
    }
    teardown(&f);
}
