/* The limits on wrong passwords, as users see them who are not guessing. Tries come back with time,
 * so each case logs in many times more often than a limit allows wrong passwords. */
#include "data/auth/guard.h"
#include "data/auth/secret.h"
#include "test.h"

#include <semaphore.h>

#define RIGHT "U*U"
/* It counts as the hash of a chosen password, but takes only milliseconds. */
#define HASH_OF_RIGHT "$2a$05$CCCCCCCCCCCCCCCCCCCCC.E5YPO9kmyuRGyh0XouQYb4YMJKvyOeW"
#define MANY          (4 * LIMIT_WRONG_BY_ADDRESS)

static struct guard *new_guard(void)
{
    struct guard *g;
    struct err e;

    ck_assert_int_eq(guard_new(&g, &e), 0);
    return g;
}

static void on_done(struct secret *s)
{
    sem_post(s->owner);
}

static enum guard_answer admit(struct guard *g, unsigned user, unsigned address,
                               const char *password, const char *hash, struct secret **check)
{
    const struct guard_claim claim = {span_make(&user, sizeof(user)), span_of(password),
                                      span_make(&address, sizeof(address)), span_of(hash)};

    return guard_admit(g, &claim, check);
}

static bool logs_in(struct guard *g, unsigned user, unsigned address, const char *hash)
{
    struct secret *check;
    enum guard_answer answer = admit(g, user, address, RIGHT, hash, &check);
    sem_t done;

    if (answer != GUARD_TAKEN)
        return answer == GUARD_PROVEN;
    ck_assert_int_eq(sem_init(&done, 0, 0), 0);
    check->owner = &done;
    check->done = on_done;
    ck_assert(guard_ask(g, check));
    ck_assert_int_eq(sem_wait(&done), 0);
    sem_destroy(&done);

    bool ok = check->ok;

    secret_free(check);
    return ok;
}

/* The checks never start, so each keeps its try as a wrong password does. */
static void mistype(struct guard *g, unsigned user, unsigned address, unsigned times)
{
    for (unsigned i = 0; i < times; i++) {
        struct secret *check = NULL;

        (void)admit(g, user, address, "wrong", HASH_OF_RIGHT, &check);
        secret_free(check);
    }
}

/* With _i, their passwords are generated ones. */
TEST(many_users_log_in_from_one_address, .times = 2)
{
    struct guard *g = new_guard();
    char hash[LIMIT_HASH_BYTES + 1] = HASH_OF_RIGHT;

    ck_assert(_i == 0 || secret_hash(SPAN(RIGHT), true, hash));
    for (unsigned user = 0; user < MANY; user++)
        ck_assert_msg(logs_in(g, user, 0, hash), "user %u", user);
    guard_free(g);
}

TEST(one_user_logs_in_from_many_addresses)
{
    struct guard *g = new_guard();

    for (unsigned address = 0; address < MANY; address++)
        ck_assert_msg(logs_in(g, 0, address, HASH_OF_RIGHT), "address %u", address);
    guard_free(g);
}

TEST(a_user_logs_in_after_each_change_of_password)
{
    struct guard *g = new_guard();
    char hash[LIMIT_HASH_BYTES + 1];

    for (unsigned i = 0; i < MANY; i++) {
        ck_assert(secret_hash(SPAN(RIGHT), true, hash));
        ck_assert_msg(logs_in(g, 0, 0, hash), "change %u", i);
    }
    guard_free(g);
}

TEST(the_last_try_of_a_name_and_of_an_address_can_succeed)
{
    struct guard *g = new_guard();

    mistype(g, 0, 0, LIMIT_WRONG_BY_USER - 1);
    for (unsigned user = 1; user <= LIMIT_WRONG_BY_ADDRESS - LIMIT_WRONG_BY_USER; user++)
        mistype(g, user, 0, 1);
    ck_assert(logs_in(g, 0, 0, HASH_OF_RIGHT));
    ck_assert(logs_in(g, 1, 0, HASH_OF_RIGHT));
    guard_free(g);
}

TEST(refused_requests_for_one_name_leave_the_address_its_tries)
{
    struct guard *g = new_guard();

    mistype(g, 0, 0, MANY);
    ck_assert(logs_in(g, 1, 0, HASH_OF_RIGHT));
    guard_free(g);
}

/* The second address logs in with a password that is proven already, so no check runs for it. */
TEST(a_guesser_shuts_out_no_address_that_has_logged_in)
{
    struct guard *g = new_guard();

    ck_assert(logs_in(g, 0, 0, HASH_OF_RIGHT));
    ck_assert(logs_in(g, 0, 1, HASH_OF_RIGHT));
    mistype(g, 0, 2, MANY);
    ck_assert(logs_in(g, 0, 1, HASH_OF_RIGHT));
    ck_assert(logs_in(g, 0, 0, HASH_OF_RIGHT));
    guard_free(g);
}

TEST(typos_of_known_clients_do_not_count_against_others)
{
    struct guard *g = new_guard();
    const unsigned users = MANY / LIMIT_WRONG_BY_USER;

    for (unsigned user = 0; user < users; user++) {
        ck_assert(logs_in(g, user, 0, HASH_OF_RIGHT));
        mistype(g, user, 0, LIMIT_WRONG_BY_USER);
        ck_assert(logs_in(g, user, 1, HASH_OF_RIGHT));
    }
    ck_assert(logs_in(g, users, 0, HASH_OF_RIGHT));
    guard_free(g);
}
