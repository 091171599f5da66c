/* The rule for the memory of requests, driven without threads or a clock. */
#include "test.h"

#include "base/memory/memory_budget.h"

/* So the pools have 16 MiB for reads, 12 for writes and 8 for bodies. */
#define SPARE_BYTES (48 * MIB)
#define CLAIMS      40

static struct memory_budget budget;
static struct memory_claim claims[CLAIMS];
static uint64_t arrivals, now_ms;
static int me, other;

static void setup(void)
{
    memory_budget_init(&budget, MIB * MIB); /* the size of the process never matters */
    budget.spare_bytes = SPARE_BYTES;
    now_ms = 1;
    for (unsigned i = 0; i < CLAIMS; i++)
        claims[i] = (struct memory_claim){.hold.budget = &budget, .owner = &me};
}

static void teardown(void)
{
    for (unsigned i = 0; i < CLAIMS; i++)
        memory_claim_end(&claims[i]);
    ck_assert_uint_eq(budget.clients.n_waiting, 0);
    for (unsigned i = 0; i < POOLS; i++) {
        ck_assert_uint_eq(budget.clients.pools[i].held_bytes, 0);
        ck_assert_uint_eq(budget.clients.pools[i].stalled_bytes, 0);
    }
}

TEST_DEFAULTS(.setup = setup, .teardown = teardown);

/* Returns false if claim I has to wait. */
static bool ask(unsigned i, enum memory_pool pool, size_t bytes)
{
    if (memory_claim(&claims[i], (struct memory_need){pool, bytes, bytes}))
        return true;
    (void)memory_claim_wait(&claims[i], ++arrivals);
    return false;
}

static void expect(unsigned action, const struct memory_claim *claim)
{
    struct memory_step step = client_memory_next(&budget, &me, now_ms);

    ck_assert_uint_eq(step.action, action);
    ck_assert_ptr_eq(step.claim, claim);
}

TEST(writes_wait_in_the_order_of_arrival)
{
    ck_assert(ask(0, POOL_WRITES, 8 * MIB));
    ck_assert(!ask(1, POOL_WRITES, 8 * MIB));
    ck_assert(!ask(2, POOL_WRITES, MIB)); /* although it would fit */
    expect(MEMORY_NOTHING, NULL);
    memory_claim_end(&claims[0]);
    expect(MEMORY_GRANTED, &claims[1]);
    expect(MEMORY_GRANTED, &claims[2]);
    expect(MEMORY_NOTHING, NULL);
}

TEST(a_request_keeps_its_place_from_an_earlier_stage)
{
    ck_assert(ask(0, POOL_WRITES, 8 * MIB));
    ck_assert(!ask(1, POOL_WRITES, 8 * MIB));
    ck_assert(!memory_claim(&claims[2], (struct memory_need){POOL_WRITES, 8 * MIB, 0}));
    ck_assert(!memory_claim_wait(&claims[2], 0));
    memory_claim_end(&claims[0]);
    expect(MEMORY_GRANTED, &claims[2]);
}

TEST(an_ordinary_read_exceeds_a_full_pool_while_memory_is_free)
{
    ck_assert(ask(0, POOL_READS, 8 * MIB) && ask(1, POOL_READS, 8 * MIB));
    ck_assert(!ask(2, POOL_READS, MIB));
    ck_assert(ask(3, POOL_READS, 65536 + 1000));
    budget.free_bytes = 24 * MIB;
    ck_assert(!ask(4, POOL_READS, 65536) && ask(5, POOL_READS, 10000));
    budget.free_bytes = 0;
    ck_assert(!ask(6, POOL_READS, 10000));
}

TEST(shared_bytes_count_once_until_the_last_response_ends)
{
    atomic_uint holders = 0;

    for (unsigned i = 0; i < 3; i++)
        memory_hold_shared(&budget, &holders, 8 * MIB);
    ck_assert(ask(0, POOL_READS, 8 * MIB) && !ask(1, POOL_READS, MIB));
    for (unsigned i = 0; i < 3; i++) {
        expect(MEMORY_NOTHING, NULL);
        memory_release_shared(&budget, &holders, 8 * MIB);
    }
    expect(MEMORY_GRANTED, &claims[1]);
}

TEST(small_claims_and_other_pools_pass_the_queue)
{
    ck_assert(ask(0, POOL_WRITES, 9 * MIB) && ask(1, POOL_WRITES, 3 * MIB));
    ck_assert(!ask(2, POOL_WRITES, MEMORY_CLAIM_SMALL + 1));
    ck_assert(ask(3, POOL_WRITES, MEMORY_CLAIM_SMALL));
    ck_assert(ask(4, POOL_READS, 10 * MIB) && ask(5, POOL_BODIES, 5 * MIB));
}

TEST(a_read_that_fits_goes_ahead)
{
    ck_assert(ask(0, POOL_READS, 10 * MIB) && !ask(1, POOL_READS, 10 * MIB));
    ck_assert(ask(2, POOL_READS, MIB));
}

TEST(a_claim_that_is_larger_than_its_pool_leaves_room_for_small_ones)
{
    ck_assert(ask(0, POOL_WRITES, MIB) && ask(1, POOL_WRITES, 30 * MIB));
    ck_assert(ask(2, POOL_WRITES, MIB) && !ask(3, POOL_WRITES, 30 * MIB));
}

TEST(a_pool_shrinks_when_no_memory_is_free)
{
    budget.free_bytes = 0;
    ck_assert(ask(0, POOL_WRITES, 2 * MIB) && ask(1, POOL_WRITES, 2 * MIB));
    ck_assert(!ask(2, POOL_WRITES, 2 * MIB));
    budget.free_bytes = SPARE_BYTES;
    expect(MEMORY_GRANTED, &claims[2]);
}

TEST(a_claim_that_gives_up_lets_the_next_go)
{
    ck_assert(ask(0, POOL_BODIES, 4 * MIB) && !ask(1, POOL_BODIES, 6 * MIB));
    ck_assert(!ask(2, POOL_BODIES, MIB));
    memory_claim_give_up(&claims[1]);
    expect(MEMORY_GRANTED, &claims[2]);
}

TEST(bodies_that_have_begun_go_first_and_can_all_end)
{
    for (unsigned i = 0; i < 8; i++)
        ck_assert(ask(i, POOL_BODIES, MIB));
    ck_assert(!ask(8, POOL_BODIES, MIB));
    for (unsigned i = 0; i < 8; i++)
        ck_assert(ask(i, POOL_BODIES, 2 * MIB));
    for (unsigned i = 0; i < 8; i++) {
        expect(MEMORY_NOTHING, NULL); /* this one may still end */
        ck_assert(!ask(i, POOL_BODIES, 3 * MIB));
    }
    expect(MEMORY_GRANTED, &claims[0]);
    expect(MEMORY_NOTHING, NULL);
    memory_claim_end(&claims[0]);
    expect(MEMORY_GRANTED, &claims[1]);
}

TEST(a_claim_that_stays_blocked_lets_smaller_ones_pass_now_and_then)
{
    ck_assert(ask(0, POOL_BODIES, 5 * MIB) && !ask(1, POOL_BODIES, 4 * MIB));
    for (unsigned i = 2; i < 4; i++) {
        ck_assert(!ask(i, POOL_BODIES, MIB));
        now_ms += 1000;
        expect(MEMORY_NOTHING, NULL);
        now_ms += 1000;
        expect(MEMORY_GRANTED, &claims[i]);
    }
}

TEST(the_response_of_a_write_makes_room_for_the_next_if_it_fits_among_the_reads)
{
    ck_assert(ask(0, POOL_WRITES, 9 * MIB) && !ask(1, POOL_WRITES, 9 * MIB));
    memory_claim_resize(&claims[0], 9 * MIB);
    expect(MEMORY_GRANTED, &claims[1]);
    ck_assert(!ask(2, POOL_WRITES, 9 * MIB));
    memory_claim_resize(&claims[1], 9 * MIB);
    expect(MEMORY_NOTHING, NULL);
}

TEST(the_stalled_client_that_holds_the_most_is_cut_and_no_other)
{
    for (unsigned i = 0; i < 3; i++) {
        ck_assert(ask(i, POOL_READS, (4 + i % 2 * 3) * MIB));
        memory_claim_stall(&claims[i], claims[i].hold.bytes);
    }
    ck_assert(ask(3, POOL_READS, MIB));
    expect(MEMORY_NOTHING, NULL); /* nobody needs their memory */
    ck_assert(!ask(4, POOL_READS, 5 * MIB));
    expect(MEMORY_CUT, &claims[1]);
    memory_claim_end(&claims[1]);
    expect(MEMORY_GRANTED, &claims[4]);
    expect(MEMORY_NOTHING, NULL);
}

TEST(nobody_is_cut_in_vain)
{
    ck_assert(ask(0, POOL_READS, 12 * MIB) && ask(1, POOL_READS, MIB));
    memory_claim_stall(&claims[1], MIB);
    ck_assert(!ask(2, POOL_READS, 5 * MIB));
    expect(MEMORY_NOTHING, NULL);
}

TEST(a_step_of_another_owner_names_that_owner)
{
    claims[1].owner = &other;
    ck_assert(ask(0, POOL_WRITES, 8 * MIB) && !ask(1, POOL_WRITES, 8 * MIB));
    memory_claim_end(&claims[0]);

    struct memory_step step = client_memory_next(&budget, &me, now_ms);

    ck_assert(step.action == MEMORY_WAKE && step.owner == &other && step.claim == NULL);
    ck_assert_ptr_eq(client_memory_next(&budget, &other, now_ms).claim, &claims[1]);
}

TEST(a_write_for_which_a_peer_has_no_room_does_not_hold_up_smaller_ones)
{
    budget.least_limit_bytes = MEMORY_LIMIT_MIN;
    budget.peers_free_bytes = 5 * MIB;
    ck_assert(!ask(0, POOL_WRITES, 8 * MIB) && !ask(1, POOL_WRITES, MIB));
    expect(MEMORY_GRANTED, &claims[1]);
    expect(MEMORY_NOTHING, NULL);
    budget.peers_free_bytes = 20 * MIB;
    now_ms += 1000;
    expect(MEMORY_GRANTED, &claims[0]);
}

TEST(holds_may_take_more_than_claims)
{
    struct memory_hold holds[2] = {{.budget = &budget}, {.budget = &budget}};

    ck_assert_uint_eq(memory_hold_room(&budget), SPARE_BYTES / 2);
    ck_assert(ask(0, POOL_READS, 12 * MIB) && ask(1, POOL_READS, 4 * MIB));
    ck_assert_uint_eq(memory_hold_room(&budget), 4 * MIB);
    ck_assert(memory_hold(&holds[0], 4 * MIB));
    ck_assert(!memory_hold(&holds[1], MEMORY_HOLD_SMALL + 1));
    ck_assert(memory_hold(&holds[1], MEMORY_HOLD_SMALL));
    memory_release(&holds[0]);
}

static unsigned draw(unsigned *state, unsigned n)
{
    *state = *state * 1103515245U + 12345U;
    return (*state >> 8) % n;
}

static size_t bytes_of_ordinary_reads(void)
{
    size_t bytes = 0;

    for (const struct memory_claim *c = claims; c < claims + CLAIMS; c++)
        if (c->hold.pool == POOL_READS && c->hold.bytes <= 65536)
            bytes += c->hold.bytes;
    return bytes;
}

/* Random claims come, end and stall. Only ordinary reads ever overfill a pool, and no claim waits
 * for ever. */
TEST(every_claim_is_granted_in_the_end, .times = 20)
{
    static const size_t sizes[POOLS] = {16 * MIB, 12 * MIB, 8 * MIB};
    unsigned state = (unsigned)_i;

    for (unsigned round = 0; round < 2000 || budget.clients.n_waiting > 0; round++) {
        unsigned i = draw(&state, CLAIMS);
        struct memory_claim *claim = &claims[i];

        ck_assert_uint_lt(round, 20000);
        if (claim->hold.bytes == 0 && !claim->waits && round < 2000)
            (void)ask(i, draw(&state, POOLS), (size_t)4096 << draw(&state, 14));
        else if (claim->hold.bytes > 0 && draw(&state, 3) == 0)
            memory_claim_stall(claim, claim->hold.bytes);
        else if (claim->hold.bytes > 0 && claim->stalled_bytes == 0)
            memory_claim_end(claim);
        for (struct memory_step s; (s = client_memory_next(&budget, &me, now_ms)).claim != NULL;) {
            if (s.action == MEMORY_CUT)
                memory_claim_end(s.claim);
        }
        for (unsigned pool = 0; pool < POOLS; pool++)
            ck_assert_uint_le(budget.clients.pools[pool].held_bytes,
                              sizes[pool] + (pool == POOL_READS ? bytes_of_ordinary_reads() : 0));
    }
}
