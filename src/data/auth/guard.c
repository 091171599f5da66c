#include "data/auth/guard.h"

#include "base/clock.h"
#include "base/mem.h"
#include "base/thread.h"
#include "data/auth/basic.h"
#include "data/auth/secret.h"
#include "data/auth/throttle.h"

#include <limits.h>
#include <pthread.h>
#include <unistd.h>

#define THREADS_MAX 4
#define WRONG_KEPT  1024 /* marks of wrong passwords; a forgotten one costs its name a try again */

struct queue {
    struct guard *guard;
    pthread_cond_t more;
    struct mail *first, **last;
    unsigned waiting, waiting_max;
};

struct guard {
    struct proven proven;  /* passwords */
    struct proven clients; /* the addresses that have logged in under each name */

    pthread_mutex_t lock; /* guards what follows; never held during a task */
    struct queue slow, quick;
    struct queue refusals; /* wrong passwords that wait for their time; the earliest is first */
    struct secret *open;   /* the checks that are not given back yet, without their twins */
    bool ending;
    struct throttle users; /* by name, and by the mark of each client that has logged in */
    struct throttle addresses;
    /* A mark covers the account's hash, so none of these applies after a change of password. */
    struct proven_mark wrong[WRONG_KEPT];
    unsigned next_wrong; /* the oldest, which is replaced next */
    struct guard_stats stats;

    unsigned n_threads; /* fixed */
    pthread_t threads[THREADS_MAX + 2];
};

struct secret *secret_new(enum secret_task task, struct span password)
{
    struct secret *s = mem_zalloc(sizeof(*s));

    s->task = task;
    buf_reserve(&s->password, password.len + 1);
    buf_span(&s->password, password);
    return s;
}

void secret_free(struct secret *s)
{
    if (s == NULL)
        return;
    basic_wipe(&s->password);
    buf_fini(&s->user);
    buf_fini(&s->address);
    mem_free(s);
}

/* ---- queues, which need the lock ---- */

static void queue_init(struct queue *q, struct guard *g, unsigned waiting_max)
{
    *q = (struct queue){.guard = g, .last = &q->first, .waiting_max = waiting_max};
    pthread_cond_init(&q->more, NULL);
}

static struct queue *queue_of(struct guard *g, const struct secret *s)
{
    return s->is_quick ? &g->quick : &g->slow;
}

static bool queue_is_full(const struct queue *q)
{
    return q->waiting >= q->waiting_max;
}

static struct secret *secret_of(struct mail *m)
{
    return m != NULL ? CP_CONTAINER_OF(m, struct secret, mail) : NULL;
}

static void queue_insert(struct queue *q, struct mail **link, struct secret *s)
{
    s->mail.next = *link;
    *link = &s->mail;
    if (link == q->last)
        q->last = &s->mail.next;
    q->waiting++;
    pthread_cond_signal(&q->more);
}

static void queue_refusal(struct guard *g, struct secret *s)
{
    struct mail **link = &g->refusals.first;

    while (*link != NULL && secret_of(*link)->refusal_ns < s->refusal_ns)
        link = &(*link)->next;
    queue_insert(&g->refusals, link, s);
}

/* Returns true if S is a refusal whose time has not come. It then belongs to another thread. */
static bool hold_refusal(struct guard *g, struct secret *s)
{
    if (s->task != SECRET_CHECK || s->ok || g->ending ||
        clock_mono_ns(&clock_system) >= s->refusal_ns)
        return false;
    queue_refusal(g, s);
    return true;
}

/* ---- equal checks ---- */

/* The link to the open check that equals S, or the end of the list. Needs the lock. */
static struct secret **find_open(struct guard *g, const struct secret *s)
{
    struct secret **link = &g->open;

    while (*link != NULL && memcmp(&(*link)->mark, &s->mark, sizeof(s->mark)) != 0)
        link = &(*link)->next_open;
    return link;
}

/* Needs the lock. */
static bool was_wrong(const struct guard *g, const struct secret *s)
{
    bool found = false;

    for (unsigned i = 0; i < WRONG_KEPT; i++)
        found |= memcmp(&g->wrong[i], &s->mark, sizeof(s->mark)) == 0;
    return found;
}

/* Whose tries S uses in the throttle of users. The mark is secret, so no name can equal it. */
static struct span tries_of(struct span user, const struct proven_mark *client, bool has_logged_in)
{
    return has_logged_in ? span_make(client, sizeof(*client)) : user;
}

/* Needs the lock. */
static void log_in(struct guard *g, const struct secret *s)
{
    proven_add(&g->clients, s->client);
    if (!s->has_taken_try)
        return;
    throttle_give_back(&g->users, tries_of(buf_as_span(&s->user), &s->client, s->has_logged_in));
    if (!s->has_logged_in)
        throttle_give_back(&g->addresses, buf_as_span(&s->address));
}

/* Gives S and its twins back, each at its time. A held check stays open, so that the number of
 * tries that equal checks cost does not depend on the user either. */
static void finish(struct guard *g, struct secret *s)
{
    struct secret *due = NULL, *next_twin;
    bool ok = s->ok;

    pthread_mutex_lock(&g->lock);
    if (hold_refusal(g, s)) {
        pthread_mutex_unlock(&g->lock);
        return;
    }

    struct secret **open = find_open(g, s);

    if (*open == s)
        *open = s->next_open;
    for (; s != NULL; s = next_twin) {
        next_twin = s->next_twin;
        s->next_twin = NULL;
        s->ok = ok;
        if (ok && s->task == SECRET_CHECK)
            log_in(g, s);
        if (!hold_refusal(g, s)) {
            s->next_twin = due;
            due = s;
        }
    }
    pthread_mutex_unlock(&g->lock);
    for (; due != NULL; due = next_twin) {
        next_twin = due->next_twin;
        due->done(due);
    }
}

/* ---- the threads ---- */

static void run(struct guard *g, struct secret *s)
{
    struct span password = buf_as_span(&s->password);

    if (s->task == SECRET_HASH) {
        s->ok = secret_hash(password, s->is_quick, s->hash);
        return;
    }
    /* An unknown user costs a slow hash too: under load, it is refused as late as a person is. */
    s->ok = secret_check(password, span_of(s->hash));
    if (s->ok)
        proven_add(&g->proven, s->mark);
    pthread_mutex_lock(&g->lock);
    g->stats.right += s->ok;
    g->stats.wrong += !s->ok;
    if (!s->ok)
        g->wrong[g->next_wrong++ % WRONG_KEPT] = s->mark;
    pthread_mutex_unlock(&g->lock);
}

/* Waits until the first task of Q is due, or the guard ends. Needs the lock. */
static void wait_for_task(struct queue *q)
{
    struct guard *g = q->guard;

    while (!g->ending) {
        if (q->first == NULL) {
            pthread_cond_wait(&q->more, &g->lock);
            continue;
        }

        uint64_t due_ns = q == &g->refusals ? secret_of(q->first)->refusal_ns : 0;
        struct timespec due = {.tv_sec = (time_t)(due_ns / NS_PER_S),
                               .tv_nsec = (long)(due_ns % NS_PER_S)};

        if (clock_mono_ns(&clock_system) >= due_ns)
            return;
        (void)pthread_cond_clockwait(&q->more, &g->lock, CLOCK_MONOTONIC, &due);
    }
}

/* SKIP: it is to be given back as it is. */
static struct secret *next(struct queue *q, bool *skip)
{
    struct guard *g = q->guard;

    pthread_mutex_lock(&g->lock);
    wait_for_task(q);

    struct mail *m = q->first;

    *skip = g->ending || q == &g->refusals;
    if (m != NULL) {
        q->first = m->next;
        if (q->first == NULL)
            q->last = &q->first;
        q->waiting--;
        m->next = NULL;
    }
    pthread_mutex_unlock(&g->lock);
    return secret_of(m);
}

static void *guard_main(void *arg)
{
    struct queue *q = arg;
    struct secret *s;
    bool skip;

    while ((s = next(q, &skip)) != NULL) {
        if (!skip)
            run(q->guard, s);
        finish(q->guard, s);
    }
    return NULL;
}

/* ---- start and stop ---- */

/* Half of the processors: guessing must not starve those who need no proof. */
static unsigned threads_wanted(void)
{
    long n = sysconf(_SC_NPROCESSORS_ONLN) / 2;

    return n < 1 ? 1 : n > THREADS_MAX ? THREADS_MAX : (unsigned)n;
}

int guard_new(struct guard **out, struct err *e)
{
    struct guard *g = mem_zalloc(sizeof(*g));

    proven_init(&g->proven);
    proven_init(&g->clients);
    pthread_mutex_init(&g->lock, NULL);
    queue_init(&g->slow, g, LIMIT_SECRETS);
    queue_init(&g->quick, g, LIMIT_QUICK_SECRETS);
    queue_init(&g->refusals, g, UINT_MAX); /* at most one for each connection */
    throttle_init(&g->users, LIMIT_WRONG_BY_USER, LIMIT_WRONG_USER_MS * (uint64_t)NS_PER_MS);
    throttle_init(&g->addresses, LIMIT_WRONG_BY_ADDRESS,
                  LIMIT_WRONG_ADDRESS_MS * (uint64_t)NS_PER_MS);
    for (unsigned want = threads_wanted() + 2; g->n_threads < want; g->n_threads++) {
        struct queue *q = g->n_threads == 0   ? &g->quick
                          : g->n_threads == 1 ? &g->refusals
                                              : &g->slow;
        int rv = thread_start(&g->threads[g->n_threads], "passwords", guard_main, q, e);

        if (rv != 0) {
            guard_free(g);
            return rv;
        }
    }
    *out = g;
    return 0;
}

void guard_end(struct guard *g)
{
    pthread_mutex_lock(&g->lock);
    g->ending = true;
    pthread_cond_broadcast(&g->slow.more);
    pthread_cond_broadcast(&g->quick.more);
    pthread_cond_broadcast(&g->refusals.more);
    pthread_mutex_unlock(&g->lock);
}

void guard_join(struct guard *g)
{
    while (g->n_threads > 0)
        pthread_join(g->threads[--g->n_threads], NULL);
}

void guard_free(struct guard *g)
{
    if (g == NULL)
        return;
    guard_end(g);
    guard_join(g);
    CP_ASSERT(g->slow.first == NULL && g->quick.first == NULL && g->refusals.first == NULL);
    pthread_cond_destroy(&g->slow.more);
    pthread_cond_destroy(&g->quick.more);
    pthread_cond_destroy(&g->refusals.more);
    pthread_mutex_destroy(&g->lock);
    explicit_bzero(g, sizeof(*g));
    mem_free(g);
}

/* ---- asking ---- */

/* Whether a check from this address is still open. If it succeeds, the address gets a try back.
 * Needs the lock. */
static bool is_open_from(const struct guard *g, struct span address)
{
    const struct secret *s = g->open;

    while (s != NULL && !span_eq(buf_as_span(&s->address), address))
        s = s->next_open;
    return s != NULL;
}

/* The limits for an address that has not logged in under the name. Needs the lock. */
static enum guard_answer limit_stranger(const struct guard *g, struct span address, bool is_quick,
                                        uint64_t now_ns)
{
    if (queue_is_full(is_quick ? &g->quick : &g->slow))
        return GUARD_FULL;
    if (!throttle_has(&g->addresses, address, now_ns)) /* a fleet can share one address */
        return is_open_from(g, address) ? GUARD_FULL : GUARD_TOO_MANY;
    return GUARD_TAKEN;
}

static struct secret *check_new(const struct guard_claim *claim)
{
    struct secret *s = secret_new(SECRET_CHECK, claim->password);

    CP_ASSERT(claim->hash.len <= LIMIT_HASH_BYTES);
    memcpy(s->hash, claim->hash.ptr, claim->hash.len);
    buf_span(&s->user, claim->user);
    buf_span(&s->address, claim->address);
    return s;
}

enum guard_answer guard_admit(struct guard *g, const struct guard_claim *claim,
                              struct secret **check)
{
    struct proven_mark mark = proven_mark(&g->proven, claim->user, claim->password, claim->hash);
    bool is_proven = proven_has(&g->proven, mark), is_quick = secret_is_quick(claim->hash);

    if (is_quick && is_proven)
        return GUARD_PROVEN;

    struct proven_mark client = proven_mark(&g->clients, claim->user, claim->address, claim->hash);
    bool has_logged_in = proven_has(&g->clients, client);
    struct span tries = tries_of(claim->user, &client, has_logged_in);
    uint64_t now_ns = clock_mono_ns(&clock_system);

    pthread_mutex_lock(&g->lock);

    enum guard_answer answer =
        has_logged_in ? GUARD_TAKEN : limit_stranger(g, claim->address, is_quick, now_ns);

    if (answer == GUARD_TAKEN && !throttle_has(&g->users, tries, now_ns))
        answer = GUARD_TOO_MANY;
    if (answer == GUARD_TAKEN && is_proven) {
        answer = GUARD_PROVEN;
        if (!has_logged_in)
            proven_add(&g->clients, client);
    } else if (answer == GUARD_TAKEN) {
        struct secret *s = *check = check_new(claim);

        s->is_quick = is_quick;
        s->mark = mark;
        s->client = client;
        s->has_logged_in = has_logged_in;
        s->was_wrong = was_wrong(g, s);
        s->has_taken_try = !s->was_wrong && *find_open(g, s) == NULL;
        if (s->has_taken_try)
            throttle_take(&g->users, tries, now_ns);
        if (s->has_taken_try && !has_logged_in)
            throttle_take(&g->addresses, claim->address, now_ns);
    }
    g->stats.refused += answer == GUARD_FULL;
    g->stats.throttled += answer == GUARD_TOO_MANY;
    pthread_mutex_unlock(&g->lock);
    return answer;
}

/* Needs the lock. */
static bool take_task(struct guard *g, struct secret *s)
{
    if (s->was_wrong) {
        g->stats.wrong++;
        queue_refusal(g, s);
        return true;
    }

    struct secret **open = s->task == SECRET_CHECK ? find_open(g, s) : NULL;

    if (open != NULL && *open != NULL) {
        s->next_twin = (*open)->next_twin;
        (*open)->next_twin = s;
        return true;
    }
    /* An admitted check keeps its place, also if another worker has filled the queue since. */
    if (s->task == SECRET_HASH && queue_is_full(queue_of(g, s)))
        return false;
    queue_insert(queue_of(g, s), queue_of(g, s)->last, s);
    if (open != NULL)
        *open = s;
    return true;
}

bool guard_ask(struct guard *g, struct secret *s)
{
    CP_ASSERT(s->done != NULL);
    s->mail.next = NULL;
    s->refusal_ns = clock_mono_ns(&clock_system) + GUARD_REFUSAL_MS * (uint64_t)NS_PER_MS;
    pthread_mutex_lock(&g->lock);

    bool taken = !g->ending && take_task(g, s);

    g->stats.refused += !taken;
    pthread_mutex_unlock(&g->lock);
    return taken;
}

void guard_stats(struct guard *g, struct guard_stats *out)
{
    pthread_mutex_lock(&g->lock);
    *out = g->stats;
    out->waiting = g->slow.waiting + g->quick.waiting;
    pthread_mutex_unlock(&g->lock);
}
