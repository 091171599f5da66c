/* Files in the format of bbolt, with small pages. tests/system/week/move.py has a real one. */
#include "storage/etcd/v3_database.h"
#include "test.h"

#include <endian.h>

enum { PAGE = 256, BRANCH = 2 * PAGE, LEAF = 3 * PAGE, KEYS = 4 * PAGE, BUCKET = LEAF + 35 };

static char file[5 * PAGE];

static void put(size_t offset, uint64_t number, size_t bytes)
{
    number = htole64(number);
    memcpy(file + offset, &number, bytes);
}

static bool has_keys(void)
{
    return v3_database_has_keys(span_make(file, sizeof(file)));
}

/* The second meta page is the newer one. Its root is a branch above a leaf with an empty bucket. */
static void make_empty(void)
{
    memset(file, 0, sizeof(file));
    for (size_t meta = 0; meta < 2; meta++) {
        put(meta * PAGE + 16, 0xed0cdaed, 4);
        put(meta * PAGE + 24, PAGE, 4);
        put(meta * PAGE + 32, meta == 1 ? 2 : 4, 8);
        put(meta * PAGE + 64, 7 + meta, 8);
    }
    put(BRANCH + 8, 1, 2);
    put(BRANCH + 10, 2, 2);
    for (size_t i = 0; i < 2; i++) {
        put(BRANCH + 16 + 16 * i, 32 - 15 * i, 4);
        put(BRANCH + 20 + 16 * i, 1, 4);
        put(BRANCH + 24 + 16 * i, 3 + i, 8);
        file[BRANCH + 48 + i] = "am"[i];
    }
    put(LEAF + 8, 2, 2);
    put(LEAF + 10, 1, 2);
    put(LEAF + 20, 16, 4);
    put(LEAF + 24, 3, 4);
    memcpy(file + LEAF + 32, "key", sizeof("key"));
}

TEST(keys_are_found_in_the_bucket_or_on_a_page_of_their_own)
{
    make_empty();
    ck_assert(!has_keys());
    put(BUCKET + 16 + 10, 1, 2);
    ck_assert(has_keys());
    put(BUCKET, 4, 8);
    ck_assert(!has_keys());
    put(KEYS + 10, 1, 2);
    ck_assert(has_keys());
    put(64, 9, 8); /* the other meta page is newer now */
    ck_assert(!has_keys());
}

TEST(a_damaged_file_has_no_keys)
{
    make_empty();
    put(BUCKET, 4, 8);
    put(KEYS + 10, 1, 2);
    for (size_t bytes = 0; bytes < KEYS + 12; bytes++)
        ck_assert(!v3_database_has_keys(span_make(file, bytes)));
    put(BRANCH + 24, 2, 8); /* a cycle */
    ck_assert(!has_keys());
    put(BRANCH + 24, UINT64_MAX, 8);
    ck_assert(!has_keys());
}
