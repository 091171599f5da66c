/* Accounts and members at their limits survive a snapshot. tests/system/disk/stored_limits.py has
 * the limits that requests can reach quickly. */
#include "base/mem.h"
#include "data/codec/command.h"
#include "data/store/account.h"
#include "snap.h"
#include "test.h"

#include <stdio.h>

/* Frees S. */
static void check_survives(struct store *s, const struct dump_head *head)
{
    struct buf first = {0}, second = {0};
    struct load_result loaded;
    struct err e;
    snap_dump(s, head, NULL, 0, SIZE_MAX, &first);
    ck_assert_msg(snap_load(buf_as_span(&first), 0, &loaded, &e) == 0, "%s", e.text);
    snap_again(&loaded, &second);
    ck_assert(span_eq(buf_as_span(&first), buf_as_span(&second)));
    load_result_fini(&loaded);
    buf_fini(&first);
    buf_fini(&second);
    store_free(s);
}

/* Valid until the next call. */
static struct span numbered(char first, unsigned n, int bytes)
{
    static char text[LIMIT_PATTERN_BYTES + 1];
    snprintf(text, sizeof(text), "%c%0*u", first, bytes - 1, n);
    return span_of(text);
}

static void apply(struct store *s, struct account_op op)
{
    struct account_result result;
    account_apply(store_accounts(s), &op, &result);
    ck_assert_ptr_nonnull(result.after);
    (void)store_burn(s);
    store_set_accounts(s, result.after);
}

/* The store adds the role guest, and the role root of the user root, beyond the limits. The other
 * roles sort before guest in the first run, and after it in the second. */
TEST(the_most_accounts, .times = 2)
{
    const struct texts none = {0};
    struct store *s = store_new();
    struct accounts *a = accounts_new(false);
    struct buf packed = {0};
    for (unsigned i = 0; i < LIMIT_ACCOUNTS - 1; i++) {
        ck_assert(accounts_add_user(a, numbered('u', i, 8), SPAN("hash"), none));
        ck_assert(accounts_add_role(a, numbered("az"[_i], i, 8), none, none));
    }
    (void)store_burn(s);
    store_set_accounts(s, a);
    for (unsigned i = 0; i < LIMIT_ACCOUNT_LIST; i++)
        texts_pack(&packed, numbered('/', i, i == 0 ? LIMIT_PATTERN_BYTES : 8));
    const struct texts longest = {.packed = buf_as_span(&packed), .n = LIMIT_ACCOUNT_LIST};

    apply(s, (struct account_op){.verb = ACCOUNT_PUT_ROLE,
                                 .name = numbered("az"[_i], 0, LIMIT_ACCOUNT_NAME),
                                 .list = {[ROLE_READ] = longest, [ROLE_WRITE] = longest}});
    apply(s, (struct account_op){.verb = ACCOUNT_PUT_USER,
                                 .name = ACCOUNT_ROOT,
                                 .hash = numbered('$', 0, LIMIT_HASH_BYTES),
                                 .list = {[USER_ROLES] = longest}});
    apply(s, (struct account_op){.verb = ACCOUNT_ENABLE});
    ck_assert_uint_eq(store_accounts(s)->n_roles, LIMIT_ACCOUNTS + 1);
    check_survives(s, &(struct dump_head){.level = 1, .history_oldest = 1});
    buf_fini(&packed);
}

/* Otherwise etcd's data could bring in one more, and guest would come on top of that. */
TEST(only_guest_loads_beyond_the_limit)
{
    const struct texts none = {0};
    struct accounts *a = accounts_new(false);
    for (unsigned i = 0; i < LIMIT_ACCOUNTS; i++)
        ck_assert(accounts_add_role(a, numbered('a', i, 8), none, none));
    ck_assert(!accounts_add_role(a, SPAN("b"), none, none));
    ck_assert(accounts_add_role(a, ACCOUNT_GUEST, none, none));
    ck_assert(!accounts_add_role(a, SPAN("z"), none, none));
    accounts_unref(a);
}

TEST(the_most_members)
{
    struct dump_head head = {.level = 1,
                             .history_oldest = 1,
                             .n_members = DUMP_MEMBERS,
                             .n_removed = LIMIT_REMOVED,
                             .removed = mem_alloc(LIMIT_REMOVED * sizeof(uint64_t))};
    struct command c = {.kind = COMMAND_MEMBER,
                        .member = {.name = SPAN("m"),
                                   .n_peer_urls = COMMAND_MEMBER_URLS,
                                   .n_client_urls = COMMAND_MEMBER_URLS}};
    for (unsigned i = 0; i < COMMAND_MEMBER_URLS; i++)
        c.member.peer_urls[i] = c.member.client_urls[i] = SPAN("http://m:1");
    for (unsigned i = 0; i < DUMP_MEMBERS; i++) {
        c.member.id = i + 1;
        head.members[i] = (struct dump_member){
            c.member.id, i < LIMIT_MEMBERS ? DUMP_VOTER : DUMP_NONE, command_encode(&c)};
    }
    for (unsigned i = 0; i < LIMIT_REMOVED; i++)
        head.removed[i] = DUMP_MEMBERS + 1 + i;
    check_survives(store_new(), &head);
    for (unsigned i = 0; i < DUMP_MEMBERS; i++)
        blob_unref(head.members[i].published);
    mem_free(head.removed);
}
