/* The ranges of a key table, compared with a scan of all keys. */
#include "test.h"

#include "cli/watch/key_table.h"
#include "client/tree/key_path.h"

/* In the order of the table. By their bytes, /a- and /a. would come before /a/b. */
static const char *const keys[] = {"/a", "/a/b", "/a/b/c", "/a/c", "/a-", "/a./b", "/ab", "/b/a"};
static const char *const dirs[] = {"", "/", "/0", "/a", "/a/b", "/a.", "/aa", "/b", "/c"};

/* `set` has a bit for each key that the table has. */
static void check_range(const struct key_table *t, unsigned set, struct span dir)
{
    const struct key_entry *entry = NULL;

    for (size_t i = 0; i < CP_COUNT(keys); i++) {
        if ((set >> i & 1) == 0 || !key_path_is_within(span_of(keys[i]), dir))
            continue;
        entry = key_table_next(t, dir, entry);
        ck_assert_ptr_nonnull(entry);
        ck_assert_str_eq(entry->bytes, keys[i]);
    }
    ck_assert_ptr_null(key_table_next(t, dir, entry));
}

TEST(a_directory_has_its_keys_in_order_whichever_were_removed)
{
    for (unsigned set = 0; set < 1U << CP_COUNT(keys); set++) {
        struct key_table t = {0};

        for (size_t i = 0; i < CP_COUNT(keys); i++)
            key_table_add(&t, span_of(keys[(set + 3 * i) % CP_COUNT(keys)]));
        for (size_t i = 0; i < CP_COUNT(keys); i++) {
            if ((set >> i & 1) == 0)
                key_table_remove(&t, key_table_find(&t, span_of(keys[i])));
        }
        ck_assert_int_eq((int)t.count, __builtin_popcount(set));
        for (size_t i = 0; i < CP_COUNT(dirs); i++)
            check_range(&t, set, span_of(dirs[i]));
        key_table_fini(&t);
    }
}

TEST(a_key_that_is_added_again_keeps_its_mark)
{
    struct key_table t = {0};

    key_table_add(&t, SPAN("/a"))->mark = 7;
    ck_assert_int_eq(key_table_add(&t, SPAN("/a"))->mark, 7);
    ck_assert_uint_eq(t.count, 1);
    ck_assert_ptr_null(key_table_find(&t, SPAN("/a/b")));
    key_table_fini(&t);
}
