/* The digest by which restore --as-member decides that two logs lead to the same data. */
#include "base/proto/key_mode.h"
#include "cli/admin/data_hash.h"
#include "data/store/account.h"
#include "data/store/history/past_keep.h"
#include "test.h"

#define NOW_NS INT64_C(1790000000000000000)

struct data {
    const char *key, *value, *user, *password, *role_of_user, *role, *reads, *writes;
    uint64_t later_s;
    uint32_t mode_flags;
    int64_t written_ns;
    bool is_enabled, has_higher_index;
};

static struct texts one_text(struct buf *packed, const char *text)
{
    if (text != NULL)
        texts_pack(packed, span_of(text));
    return (struct texts){.packed = buf_as_span(packed), .n = text != NULL};
}

static struct span text_or_a(const char *text)
{
    return span_of(text != NULL ? text : "/a");
}

static uint64_t hash_of(const struct data *d)
{
    struct store *store = store_new();
    struct accounts *accounts = accounts_new(d->is_enabled);
    struct buf roles = {0}, reads = {0}, writes = {0};
    struct store_result result;
    struct store_op op = {.verb = OP_PUT,
                          .flags = OP_HAS_TTL | d->mode_flags,
                          .ttl_s = 60 + d->later_s,
                          .path = text_or_a(d->key),
                          .value = text_or_a(d->value)};
    past_keep_begin(
        store, &(struct past_entry){.wall_ns = d->written_ns, .dates_keys = d->written_ns != 0});
    ck_assert_int_eq(store_apply(store, &op, NOW_NS, &result), V2_OK);
    (void)past_keep_end(store);
    if (d->has_higher_index)
        (void)store_burn(store);
    ck_assert(accounts_add_user(accounts, text_or_a(d->user), text_or_a(d->password),
                                one_text(&roles, d->role_of_user)));
    ck_assert(accounts_add_role(accounts, text_or_a(d->role), one_text(&reads, d->reads),
                                one_text(&writes, d->writes)));
    store_set_accounts(store, accounts);
    store_publish(store);
    uint64_t hash = data_hash_all(store);
    store_free(store);
    buf_fini(&roles);
    buf_fini(&reads);
    buf_fini(&writes);
    return hash;
}

TEST(every_difference_changes_the_hash)
{
    const struct data all[] = {{.key = NULL},
                               {.key = "/b"},
                               {.value = "/b"},
                               {.user = "/b"},
                               {.password = "/b"},
                               {.role_of_user = "b"},
                               {.role = "/b"},
                               {.reads = "/b"},
                               {.writes = "/b"},
                               {.later_s = 1},
                               {.mode_flags = op_flags_of_mode(KEY_RECORDED)},
                               {.written_ns = NOW_NS},
                               {.has_higher_index = true},
                               {.is_enabled = true}};
    for (size_t i = 0; i < CP_COUNT(all); i++)
        for (size_t k = 0; k <= i; k++)
            ck_assert_msg((hash_of(&all[i]) == hash_of(&all[k])) == (i == k), "%zu, %zu", i, k);
}
