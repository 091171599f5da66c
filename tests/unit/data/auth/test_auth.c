/* Headers, hashes, what was proven, who has tried too often; and the decision itself. */
#include "base/clock.h"
#include "base/mem.h"
#include "data/auth/basic.h"
#include "data/auth/grant.h"
#include "data/auth/guard.h"
#include "data/auth/proven.h"
#include "data/auth/secret.h"
#include "data/auth/throttle.h"
#include "test.h"

#include <pthread.h>
#include <semaphore.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

/* ---- basic ---- */

static const struct {
    const char *header, *user, *password; /* user NULL: refused */
} headers[] = {
    {"Basic YTpi", "a", "b"},    {"bAsIc YTpi", "a", "b"},       {"Basic YTo=", "a", ""},
    {"Basic OmI=", "", "b"},     {"Basic YTpiOmM=", "a", "b:c"}, {"Basic YTpi\r\n", "a", "b"},
    {"Basic", NULL, NULL},       {"Basic ", NULL, NULL},         {"Basic  YTpi", NULL, NULL},
    {"Basic YWI=", NULL, NULL},  /* no colon */
    {"Basic YTo", NULL, NULL},   /* not padded */
    {"Basic YTpi=", NULL, NULL}, /* padded too much */
    {"Basic YT=pi", NULL, NULL}, {"Basic !!!!", NULL, NULL},     {"Bearer YTpi", NULL, NULL},
};

TEST(basic, .times = CP_COUNT(headers))
{
    struct buf text = {0};
    struct span user, password;
    bool ok = basic_parse(span_of(headers[_i].header), &text, &user, &password);

    ck_assert_msg(ok == (headers[_i].user != NULL), "%s", headers[_i].header);
    if (ok) {
        ck_assert_msg(span_eq(user, span_of(headers[_i].user)), "%s", headers[_i].header);
        ck_assert_msg(span_eq(password, span_of(headers[_i].password)), "%s", headers[_i].header);
    }
    basic_wipe(&text);
}

/* ---- secret ---- */

static const struct {
    const char *password, *hash;
    bool right;
} hashes[] = {
    /* as Go's bcrypt and OpenBSD's write them */
    {"U*U", "$2a$05$CCCCCCCCCCCCCCCCCCCCC.E5YPO9kmyuRGyh0XouQYb4YMJKvyOeW", true},
    {"U*V", "$2a$05$CCCCCCCCCCCCCCCCCCCCC.E5YPO9kmyuRGyh0XouQYb4YMJKvyOeW", false},
    {"\xa3", "$2a$05$/OK.fbVrR/bpIqNJ5ianF.Sa7shbm4.OzKpvFnX1pQLmQW96oUlCq", true},
    {"\xff\xff\xa3", "$2a$05$/OK.fbVrR/bpIqNJ5ianF.CE5elHaaO4EbggVDjb8P19RukzXSM3e", true},
    {"", "", false},
    {"x", "", false},
    {"x", "no hash", false},
    {"x", "$2a$05$CCCC", false},
    {"x", "*0", false},
    {"", "$2a$05$", false},
};

TEST(check_of_hashes, .times = CP_COUNT(hashes))
{
    ck_assert_msg(secret_check(span_of(hashes[_i].password), span_of(hashes[_i].hash)) ==
                      hashes[_i].right,
                  "%s against %s", hashes[_i].password, hashes[_i].hash);
}

TEST(a_hash_of_our_own, .times = 2)
{
    char longest[LIMIT_PASSWORD_BYTES], hash[LIMIT_HASH_BYTES];

    memset(longest, 'x', sizeof(longest));
    ck_assert(secret_hash(span_make(longest, sizeof(longest)), _i, hash));
    ck_assert(strncmp(hash, _i ? "$2a$04$" : "$2a$10$", 7) == 0);
    ck_assert(secret_is_quick(span_of(hash)) == _i);
    ck_assert(secret_check(span_make(longest, sizeof(longest)), span_of(hash)));
    longest[sizeof(longest) - 1] = 'y';
    ck_assert(!secret_check(span_make(longest, sizeof(longest)), span_of(hash)));
    ck_assert(!secret_check(SPAN("x\0x"), span_of(hash)));
}

/* ---- proven ---- */

TEST(proven_pairs)
{
    struct proven *p = mem_zalloc(sizeof(*p));

    proven_init(p);

    struct proven_mark m = proven_mark(p, SPAN("a"), SPAN("b"), SPAN("h"));

    ck_assert(!proven_has(p, m));
    proven_add(p, m);
    ck_assert(proven_has(p, m));
    ck_assert(proven_has(p, proven_mark(p, SPAN("a"), SPAN("b"), SPAN("h"))));
    ck_assert(!proven_has(p, proven_mark(p, SPAN("a"), SPAN("b"), SPAN("i"))));
    ck_assert(!proven_has(p, proven_mark(p, SPAN("ab"), SPAN(""), SPAN("h"))));
    ck_assert(!proven_has(p, proven_mark(p, SPAN(""), SPAN("ab"), SPAN("h"))));

    /* one beyond the ways of a place pushes the oldest out */
    for (uint64_t i = 0; i < PROVEN_WAYS; i++)
        proven_add(p, (struct proven_mark){{m.half[0], m.half[1] + 1 + i}});
    ck_assert(!proven_has(p, m));
    ck_assert(proven_has(p, (struct proven_mark){{m.half[0], m.half[1] + PROVEN_WAYS}}));
    mem_free(p);
}

TEST(all_users_stay_proven)
{
    struct proven *p = mem_zalloc(sizeof(*p));
    unsigned known = 0;

    proven_init(p);
    for (uint32_t i = 0; i < 2 * 10000; i++) {
        uint32_t user = i % 10000;
        struct proven_mark m = proven_mark(p, span_make(&user, sizeof(user)), SPAN("b"), SPAN("h"));

        known += proven_has(p, m);
        proven_add(p, m);
    }
    ck_assert_uint_eq(known, 10000);
    mem_free(p);
}

/* ---- throttle ---- */

static bool take(struct throttle *t, struct span who, uint64_t now_ns)
{
    if (!throttle_has(t, who, now_ns))
        return false;
    throttle_take(t, who, now_ns);
    return true;
}

TEST(throttle_at_its_limit)
{
    struct throttle *t = mem_alloc(sizeof(*t));
    uint64_t now = 5000;

    throttle_init(t, 3, 100);
    for (int i = 0; i < 3; i++)
        ck_assert(take(t, SPAN("a"), now));
    ck_assert(!take(t, SPAN("a"), now));
    ck_assert(take(t, SPAN("b"), now));
    ck_assert(!take(t, SPAN("a"), now + 99));
    ck_assert(take(t, SPAN("a"), now + 100));
    ck_assert(!take(t, SPAN("a"), now + 100));
    throttle_give_back(t, SPAN("a"));
    ck_assert(take(t, SPAN("a"), now + 100));

    /* asking costs nothing, so it must not make the throttle forget anybody */
    for (uint32_t i = 0; i < THROTTLE_KEPT; i++)
        ck_assert(throttle_has(t, span_make(&i, sizeof(i)), now + 100));
    ck_assert(!throttle_has(t, SPAN("a"), now + 100));

    /* of more than are kept, the one that was quiet longest is forgotten */
    for (uint32_t i = 0; i < THROTTLE_KEPT; i++)
        ck_assert(take(t, span_make(&i, sizeof(i)), now + 100));
    ck_assert(take(t, SPAN("a"), now + 100));
    mem_free(t);
}

TEST(throttle_saves_up_no_tries)
{
    struct throttle *t = mem_alloc(sizeof(*t));

    throttle_init(t, 3, 100);
    ck_assert(take(t, SPAN("a"), 5000));
    for (int i = 0; i < 4; i++)
        ck_assert(take(t, SPAN("a"), 1000000) == (i < 3));
    mem_free(t);
}

/* ---- guard ---- */

struct crowd {
    pthread_mutex_t lock;
    pthread_cond_t came, go;
    unsigned came_back, done; /* they wait for go in between */
    unsigned guesses, right;
    bool hold;
};

static void on_done(struct secret *s)
{
    struct crowd *c = s->owner;

    pthread_mutex_lock(&c->lock);
    c->came_back++;
    pthread_cond_signal(&c->came);
    while (c->hold)
        pthread_cond_wait(&c->go, &c->lock);
    c->done++;
    c->right += s->ok;
    pthread_cond_signal(&c->came);
    pthread_mutex_unlock(&c->lock);
    secret_free(s);
}

#define RIGHT         "U*U"
#define HASH_OF_RIGHT "$2a$05$CCCCCCCCCCCCCCCCCCCCC.E5YPO9kmyuRGyh0XouQYb4YMJKvyOeW"

static struct guard_claim claim_of(struct span user, struct span password, struct span address)
{
    return (struct guard_claim){user, password, address, SPAN(HASH_OF_RIGHT)};
}

/* A check that is admitted starts, and comes back to C. */
static enum guard_answer start(struct guard *g, struct crowd *c, struct guard_claim claim)
{
    struct secret *s;
    enum guard_answer answer = guard_admit(g, &claim, &s);

    if (answer == GUARD_TAKEN) {
        s->owner = c;
        s->done = on_done;
        ck_assert(guard_ask(g, s));
    }
    return answer;
}

/* A wrong password, for a name and from an address that are new too. */
static bool ask(struct guard *g, struct crowd *c)
{
    char text[32];

    snprintf(text, sizeof(text), "guess%u", c->guesses++);
    return start(g, c, claim_of(span_of(text), span_of(text), span_of(text))) == GUARD_TAKEN;
}

static bool ask_for_hash(struct guard *g, struct crowd *c)
{
    struct secret *s = secret_new(SECRET_HASH, SPAN("x"));

    s->owner = c;
    s->done = on_done;
    if (guard_ask(g, s))
        return true;
    secret_free(s);
    return false;
}

/* The check never starts, so a try that it has taken does not come back. */
static enum guard_answer admit_claim(struct guard *g, struct guard_claim claim)
{
    struct secret *s = NULL;
    enum guard_answer answer = guard_admit(g, &claim, &s);

    secret_free(s);
    return answer;
}

static enum guard_answer admit(struct guard *g, struct span user, struct span address)
{
    return admit_claim(g, claim_of(user, SPAN("x"), address));
}

/* Half of the processors, one to four. */
static unsigned guard_threads(void)
{
    long n = sysconf(_SC_NPROCESSORS_ONLN) / 2;

    return n < 1 ? 1 : n > 4 ? 4 : (unsigned)n;
}

/* A slow thread gives a right password back itself, and stays in on_done. */
static void hold_the_slow_threads(struct guard *g, struct crowd *c)
{
    for (unsigned i = 0; i < guard_threads(); i++) {
        uint64_t name = i;

        ck_assert_int_eq(
            start(g, c, claim_of(span_make(&name, sizeof(name)), SPAN(RIGHT), SPAN("0"))),
            GUARD_TAKEN);
    }
    pthread_mutex_lock(&c->lock);
    while (c->came_back < guard_threads())
        pthread_cond_wait(&c->came, &c->lock);
    pthread_mutex_unlock(&c->lock);
}

/* LIMIT_SECRETS wait beside those under way; one more is refused, and all come back. */
TEST(a_full_guard)
{
    struct crowd c = {.hold = true};
    struct guard *g;
    struct err e;
    struct guard_stats stats;
    unsigned busy = guard_threads(), taken = busy + LIMIT_SECRETS;

    pthread_mutex_init(&c.lock, NULL);
    pthread_cond_init(&c.came, NULL);
    pthread_cond_init(&c.go, NULL);
    ck_assert_int_eq(guard_new(&g, &e), 0);
    hold_the_slow_threads(g, &c);
    for (unsigned i = 0; i < LIMIT_SECRETS; i++)
        ck_assert(ask(g, &c));
    ck_assert(!ask_for_hash(g, &c));
    guard_stats(g, &stats);
    ck_assert_uint_eq(stats.waiting, LIMIT_SECRETS);
    ck_assert_uint_eq(stats.refused, 1);
    ck_assert_int_eq(admit(g, SPAN("a"), SPAN("1")), GUARD_FULL);
    pthread_mutex_lock(&c.lock);
    c.hold = false;
    pthread_cond_broadcast(&c.go);
    while (c.done < taken)
        pthread_cond_wait(&c.came, &c.lock);
    pthread_mutex_unlock(&c.lock);
    guard_stats(g, &stats);
    ck_assert_uint_eq(stats.wrong, LIMIT_SECRETS);
    ck_assert_uint_eq(stats.right, busy);
    guard_free(g);
    pthread_cond_destroy(&c.came);
    pthread_cond_destroy(&c.go);
    pthread_mutex_destroy(&c.lock);
}

static void join_crowd(struct guard *g, struct crowd *c, struct span password)
{
    ck_assert_int_eq(start(g, c, claim_of(SPAN("web"), password, SPAN("1"))), GUARD_TAKEN);
}

/* Far more than the tries and the places, but only two passwords. With _i, the guard ends first. */
TEST(equal_checks_share_one_outcome, .times = 2)
{
    struct crowd c = {.lock = PTHREAD_MUTEX_INITIALIZER,
                      .came = PTHREAD_COND_INITIALIZER,
                      .go = PTHREAD_COND_INITIALIZER,
                      .hold = true};
    struct guard *g;
    struct err e;
    struct guard_stats stats;
    unsigned busy = guard_threads(), each = 4 * LIMIT_SECRETS;

    ck_assert_int_eq(guard_new(&g, &e), 0);
    hold_the_slow_threads(g, &c);
    for (unsigned i = 0; i < each; i++) {
        join_crowd(g, &c, SPAN("U*U"));
        join_crowd(g, &c, SPAN("an old one"));
    }
    if (_i)
        guard_end(g);
    pthread_mutex_lock(&c.lock);
    c.hold = false;
    pthread_cond_broadcast(&c.go);
    while (c.done < busy + 2 * each)
        pthread_cond_wait(&c.came, &c.lock);
    pthread_mutex_unlock(&c.lock);
    guard_stats(g, &stats);
    ck_assert_uint_eq(c.right, _i ? busy : busy + each);
    ck_assert_uint_eq(stats.right, _i ? busy : busy + 1);
    ck_assert_uint_eq(stats.wrong, _i ? 0 : 1);
    guard_free(g);
}

static void let_come_back(struct crowd *c, unsigned count)
{
    pthread_mutex_lock(&c->lock);
    c->hold = false;
    pthread_cond_broadcast(&c->go);
    while (c->done < count)
        pthread_cond_wait(&c->came, &c->lock);
    pthread_mutex_unlock(&c->lock);
}

#define CROWD {PTHREAD_MUTEX_INITIALIZER, PTHREAD_COND_INITIALIZER, PTHREAD_COND_INITIALIZER, 0, 0, 0, 0, true}

/* The wrong one too: it needs no slow thread. */
TEST(random_passwords_pass_the_slow_ones)
{
    struct crowd slow = CROWD, quick = CROWD;
    struct guard *g;
    struct err e;
    struct guard_stats stats;

    ck_assert_int_eq(guard_new(&g, &e), 0);
    hold_the_slow_threads(g, &slow);
    for (unsigned i = 0; i < 2; i++) {
        char hash[LIMIT_HASH_BYTES + 1];
        struct guard_claim claim = claim_of(SPAN("web"), span_of(i ? "right" : "wrong"), SPAN("1"));

        ck_assert(secret_hash(SPAN("right"), true, hash));
        claim.hash = span_of(hash);
        ck_assert_int_eq(start(g, &quick, claim), GUARD_TAKEN);
    }
    let_come_back(&quick, 2);
    guard_stats(g, &stats);
    ck_assert_uint_eq(stats.wrong, 1);
    ck_assert_uint_eq(stats.waiting, 0);
    let_come_back(&slow, guard_threads());
    ck_assert_uint_eq(quick.right, 1);
    guard_free(g);
}

struct timed {
    uint64_t asked_ms, refused_ms;
    sem_t refused;
};

static void on_refused(struct secret *s)
{
    struct timed *t = s->owner;

    t->refused_ms = clock_mono_ms();
    secret_free(s);
    sem_post(&t->refused);
}

/* An unknown user, a chosen password and a generated one. The second check joins the first. */
TEST(no_refusal_comes_before_its_time, .times = 3)
{
    struct timed times[2];
    struct guard *g;
    struct err e;
    char hash[LIMIT_HASH_BYTES + 1] = "";

    ck_assert(_i == 0 || secret_hash(SPAN("right"), _i == 2, hash));
    ck_assert_int_eq(guard_new(&g, &e), 0);
    for (unsigned i = 0; i < 2; i++) {
        struct guard_claim claim = {SPAN("web"), SPAN("wrong"), SPAN("1"), span_of(hash)};
        struct secret *s;

        ck_assert_int_eq(guard_admit(g, &claim, &s), GUARD_TAKEN);
        s->owner = &times[i];
        s->done = on_refused;
        sem_init(&times[i].refused, 0, 0);
        times[i].asked_ms = clock_mono_ms();
        ck_assert(guard_ask(g, s));
        clock_sleep_ms(GUARD_REFUSAL_MS / 5);
    }
    for (unsigned i = 0; i < 2; i++) {
        ck_assert_int_eq(sem_wait(&times[i].refused), 0);
        ck_assert_uint_ge(times[i].refused_ms - times[i].asked_ms, GUARD_REFUSAL_MS);
    }
    guard_free(g);
}

TEST(an_admitted_check_keeps_its_place)
{
    struct crowd c = CROWD;
    struct guard *g;
    struct err e;
    struct guard_claim claim = claim_of(SPAN("web"), SPAN(RIGHT), SPAN("1"));
    struct secret *s;

    ck_assert_int_eq(guard_new(&g, &e), 0);
    hold_the_slow_threads(g, &c);
    ck_assert_int_eq(guard_admit(g, &claim, &s), GUARD_TAKEN);
    s->owner = &c;
    s->done = on_done;
    for (unsigned i = 0; i < LIMIT_SECRETS; i++)
        ck_assert(ask(g, &c));
    ck_assert(guard_ask(g, s));
    let_come_back(&c, guard_threads() + LIMIT_SECRETS + 1);
    ck_assert_uint_eq(c.right, guard_threads() + 1);
    guard_free(g);
}

TEST(a_fleet_behind_one_address_is_not_accused_of_guessing)
{
    struct crowd c = CROWD;
    struct guard *g;
    struct err e;
    enum guard_answer answer = GUARD_TAKEN;
    uint32_t taken = 0;

    ck_assert_int_eq(guard_new(&g, &e), 0);
    hold_the_slow_threads(g, &c);
    for (; answer == GUARD_TAKEN; taken += answer == GUARD_TAKEN)
        answer = start(g, &c, claim_of(span_make(&taken, sizeof(taken)), SPAN(RIGHT), SPAN("1")));
    ck_assert_int_eq(answer, GUARD_FULL);
    let_come_back(&c, guard_threads() + taken);
    ck_assert_uint_eq(c.right, guard_threads() + taken);
    guard_free(g);
}

/* A stop does not wait until all that waits was worked off: it is given back, and no more is taken.
 */
TEST(an_ending_guard)
{
    struct crowd c = {.hold = true};
    struct guard *g;
    struct err e;
    struct guard_stats stats;

    pthread_mutex_init(&c.lock, NULL);
    pthread_cond_init(&c.came, NULL);
    pthread_cond_init(&c.go, NULL);
    ck_assert_int_eq(guard_new(&g, &e), 0);
    hold_the_slow_threads(g, &c);
    for (unsigned i = 0; i < 32; i++)
        ck_assert(ask(g, &c));
    guard_end(g);
    pthread_mutex_lock(&c.lock);
    c.hold = false;
    pthread_cond_broadcast(&c.go);
    while (c.done < guard_threads() + 32)
        pthread_cond_wait(&c.came, &c.lock);
    pthread_mutex_unlock(&c.lock);
    guard_stats(g, &stats);
    ck_assert_uint_eq(stats.wrong, 0);
    ck_assert(!ask_for_hash(g, &c));
    guard_free(g);
    pthread_cond_destroy(&c.came);
    pthread_cond_destroy(&c.go);
    pthread_mutex_destroy(&c.lock);
}

/* Tries of one address run out whatever the names, and of one name whatever the addresses. */
TEST(tries_of_names_and_addresses)
{
    struct guard *g;
    struct err e;

    ck_assert_int_eq(guard_new(&g, &e), 0);

    unsigned n = 0;

    for (uint32_t i = 0; admit(g, span_make(&i, sizeof(i)), SPAN("1")) == GUARD_TAKEN; i++)
        n++;
    ck_assert_uint_ge(n, LIMIT_WRONG_BY_ADDRESS);
    n = 0;
    for (uint32_t i = 0; admit(g, SPAN("name"), span_make(&i, sizeof(i))) == GUARD_TAKEN; i++)
        n++;
    ck_assert_uint_ge(n, LIMIT_WRONG_BY_USER);
    guard_free(g);
}

static struct guard_claim web_says(const char *password, const char *hash, const uint32_t *address)
{
    return (struct guard_claim){SPAN("web"), span_of(password),
                                span_make(address, sizeof(*address)), span_of(hash)};
}

/* Returns when the check has ended. */
static enum guard_answer log_in(struct guard *g, struct crowd *c, const char *password,
                                const char *hash, uint32_t address)
{
    enum guard_answer answer = start(g, c, web_says(password, hash, &address));

    if (answer == GUARD_TAKEN)
        let_come_back(c, ++c->guesses);
    return answer;
}

/* With _i, the user is unknown at first. */
TEST(a_repeated_wrong_password_costs_no_try, .times = 2)
{
    struct crowd c = CROWD;
    struct guard *g;
    struct err e;
    char hash[LIMIT_HASH_BYTES + 1];
    const char *before = _i ? "" : HASH_OF_RIGHT;
    uint32_t address = 0;

    ck_assert_int_eq(guard_new(&g, &e), 0);
    for (uint32_t i = 0; i < 2; i++) {
        uint64_t asked_ms = clock_mono_ms();

        ck_assert_int_eq(log_in(g, &c, "x", before, i), GUARD_TAKEN);
        ck_assert_uint_ge(clock_mono_ms() - asked_ms, GUARD_REFUSAL_MS);
    }
    for (uint32_t i = 0; i < 10 * LIMIT_WRONG_BY_ADDRESS; i++)
        ck_assert_int_eq(admit_claim(g, web_says("x", before, &address)), GUARD_TAKEN);
    ck_assert_uint_eq(c.right, 0);
    ck_assert(secret_hash(SPAN("x"), true, hash));
    ck_assert_int_eq(log_in(g, &c, "x", hash, address), GUARD_TAKEN);
    ck_assert_uint_eq(c.right, 1);
    guard_free(g);
}

/* Guesses from ADDRESS, and tries the right password after each guess. Returns the answer to it as
 * soon as it is refused. Tries come back with time, so a single attempt would not do. */
static enum guard_answer guess_until_refused(struct guard *g, const char *hash, uint32_t address)
{
    enum guard_answer answer = GUARD_PROVEN;

    for (unsigned i = 0; i < 100 * LIMIT_WRONG_BY_USER && answer == GUARD_PROVEN; i++) {
        (void)admit_claim(g, web_says("x", hash, &address));
        answer = admit_claim(g, web_says(RIGHT, hash, &address));
    }
    return answer;
}

TEST(a_chosen_password_in_use_is_refused_beyond_the_limit)
{
    struct crowd c = CROWD;
    struct guard *g;
    struct err e;
    uint32_t own = 0, other = 1;
    enum guard_answer answer = GUARD_PROVEN;

    ck_assert_int_eq(guard_new(&g, &e), 0);
    ck_assert_int_eq(log_in(g, &c, RIGHT, HASH_OF_RIGHT, own), GUARD_TAKEN);

    /* Strangers share their tries, and do not use those of the address that has logged in. */
    for (; other < 100 * LIMIT_WRONG_BY_USER && answer == GUARD_PROVEN; other += 2) {
        uint32_t next = other + 1;

        (void)admit_claim(g, web_says("x", HASH_OF_RIGHT, &other));
        answer = admit_claim(g, web_says(RIGHT, HASH_OF_RIGHT, &next));
    }
    ck_assert_int_eq(answer, GUARD_TOO_MANY);
    ck_assert_int_eq(log_in(g, &c, RIGHT, HASH_OF_RIGHT, own), GUARD_PROVEN);

    ck_assert_int_eq(guess_until_refused(g, HASH_OF_RIGHT, own), GUARD_TOO_MANY);
    guard_free(g);
}

TEST(a_proven_random_password_always_passes)
{
    struct crowd c = CROWD;
    struct guard *g;
    struct err e;
    char hash[LIMIT_HASH_BYTES + 1];

    ck_assert(secret_hash(SPAN(RIGHT), true, hash));
    ck_assert_int_eq(guard_new(&g, &e), 0);
    ck_assert_int_eq(log_in(g, &c, RIGHT, hash, 0), GUARD_TAKEN);
    for (uint32_t address = 0; address < 2; address++)
        ck_assert_int_eq(guess_until_refused(g, hash, address), GUARD_PROVEN);
    guard_free(g);
}

/* A 503 that only wrong passwords get would be a free guess. */
TEST(a_full_queue_does_not_tell_the_right_password)
{
    struct crowd first = CROWD, c = CROWD;
    struct guard *g;
    struct err e;
    uint32_t own = 0, other = 1;

    ck_assert_int_eq(guard_new(&g, &e), 0);
    ck_assert_int_eq(log_in(g, &first, RIGHT, HASH_OF_RIGHT, own), GUARD_TAKEN);
    hold_the_slow_threads(g, &c);
    for (unsigned i = 0; i < LIMIT_SECRETS; i++)
        ck_assert(ask(g, &c));
    ck_assert_int_eq(admit_claim(g, web_says("x", HASH_OF_RIGHT, &other)), GUARD_FULL);
    ck_assert_int_eq(admit_claim(g, web_says(RIGHT, HASH_OF_RIGHT, &other)), GUARD_FULL);
    ck_assert_int_eq(admit_claim(g, web_says(RIGHT, HASH_OF_RIGHT, &own)), GUARD_PROVEN);
    ck_assert_int_eq(guess_until_refused(g, HASH_OF_RIGHT, own), GUARD_TOO_MANY);
    let_come_back(&c, guard_threads() + LIMIT_SECRETS);
    guard_free(g);
}

TEST(an_address_without_tries_keeps_the_names_it_has_logged_in_under)
{
    struct crowd c = CROWD;
    struct guard *g;
    struct err e;
    uint32_t own = 0, other = 1;
    enum guard_answer answer = GUARD_PROVEN;

    ck_assert_int_eq(guard_new(&g, &e), 0);
    ck_assert_int_eq(log_in(g, &c, RIGHT, HASH_OF_RIGHT, own), GUARD_TAKEN);
    for (uint32_t i = 0; i < 100 * LIMIT_WRONG_BY_ADDRESS; i++) {
        (void)admit(g, span_make(&i, sizeof(i)), span_make(&own, sizeof(own)));
        ck_assert_int_eq(admit_claim(g, web_says(RIGHT, HASH_OF_RIGHT, &own)), GUARD_PROVEN);
    }
    /* Another address, which would log in if a try came back just in time. */
    for (; other < 10 && answer == GUARD_PROVEN; other++) {
        for (uint32_t i = 0; i < 2 * LIMIT_WRONG_BY_ADDRESS; i++) {
            uint32_t name[] = {other, i};

            (void)admit(g, span_make(name, sizeof(name)), span_make(&other, sizeof(other)));
        }
        answer = admit_claim(g, web_says(RIGHT, HASH_OF_RIGHT, &other));
    }
    ck_assert_int_eq(answer, GUARD_TOO_MANY);
    guard_free(g);
}

/* ---- grant ---- */

TEST(nothing_said_is_refused)
{
    const struct caller nobody = {.kind = CALLER_NOBODY};

    ck_assert(!grant_allows(NULL, &nobody, &(struct grant_ask){.need = GRANT_NEVER}));
    ck_assert(!grant_allows(NULL, &nobody, &(struct grant_ask){.key = SPAN("/")}));
    ck_assert(grant_allows(NULL, &nobody, &(struct grant_ask){.need = GRANT_ROOT}));
}
