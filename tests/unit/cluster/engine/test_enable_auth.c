/* A leader with --auth-root-hash enables authentication whenever it is disabled. */
#include "engine_rig.h"

#include "cluster/engine/parts_priv.h"
#include "data/codec/command.h"
#include "test.h"

#define HASH "$2a$04$WUHhXETkX0fnYkrqZU3ta.djRF21twvHcAJ0pdCDDSAww0UQUwMei"

static void pass_ms(uint64_t ms)
{
    fx_fake.mono += ms * (uint64_t)NS_PER_MS;
    do
        engine_step(fx.engine);
    while (wal_step(fx.engine->env.wal));
    engine_step(fx.engine);
}

static void setup(void)
{
    fx_setup_clocked();
    pass_ms(1000);
    pass_ms(1000);
}

TEST_DEFAULTS(.setup = setup, .teardown = fx_teardown);

static const struct accounts *accounts(void)
{
    return store_accounts(fx.engine->state.store);
}

static uint64_t last_entry(void)
{
    return consensus_last_index(fx.engine->env.consensus);
}

static void change_accounts(struct account_op op)
{
    fx_propose_command(&(struct command){.kind = COMMAND_ACCOUNT, .account = op});
    pass_ms(0);
    ck_assert_uint_eq(fx.n_done, 1);
    fx_free_done();
}

TEST(only_a_guest_role_that_exists_is_deleted, .times = 2)
{
    if (_i == 1)
        change_accounts((struct account_op){.verb = ACCOUNT_PUT_ROLE, .name = ACCOUNT_GUEST});
    ck_assert_int_eq(accounts_role(accounts(), ACCOUNT_GUEST) != NULL, _i);
    uint64_t before = last_entry();
    fx.engine->enable_auth.root_hash = SPAN(HASH);
    pass_ms(0);
    ck_assert(accounts_enabled(accounts()));
    ck_assert_uint_eq(last_entry() - before, 2 + (unsigned)_i);
}

TEST(it_is_enabled_again_after_a_pause_and_only_if_it_was_disabled)
{
    struct enable_auth *a = &fx.engine->enable_auth;
    a->root_hash = SPAN(HASH);
    pass_ms(0);
    ck_assert_uint_eq(enable_auth_deadline_ms(a), UINT64_MAX);

    change_accounts((struct account_op){.verb = ACCOUNT_DISABLE});
    ck_assert_uint_eq(enable_auth_deadline_ms(a), fx.engine->env.now_ms + 1000);
    pass_ms(999);
    ck_assert(!accounts_enabled(accounts()));
    pass_ms(1);
    ck_assert(accounts_enabled(accounts()));
}

/* The entries that it has not applied may have enabled authentication, and changed the password. */
TEST(a_leader_waits_until_it_has_applied_all_committed_entries)
{
    struct enable_auth *a = &fx.engine->enable_auth;
    a->root_hash = SPAN(HASH);
    fx.engine->state.index--;
    ck_assert_uint_eq(enable_auth_deadline_ms(a), UINT64_MAX);
    fx.engine->state.index++;
    ck_assert_uint_eq(enable_auth_deadline_ms(a), 0);
}
