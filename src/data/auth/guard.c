#include "data/auth/guard.h"

#include "base/clock.h"
#include "base/mem.h"
#include "data/auth/basic.h"
#include "data/auth/secret.h"
#include "data/auth/throttle.h"

#include <pthread.h>
#include <unistd.h>

#define THREADS_MAX 4

struct guard {
    struct proven proven;

    pthread_mutex_t lock; /* guards what follows; never held during a task */
    pthread_cond_t more;
    struct mail *first, **last;
    unsigned waiting;
    struct secret *open; /* the checks that wait or are under way, without their twins */
    bool ending;
    struct throttle users, addresses;
    struct guard_stats stats;

    unsigned n_threads; /* fixed */
    pthread_t threads[THREADS_MAX];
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

/* ---- equal checks ---- */

static void set_mark(const struct guard *g, struct secret *s)
{
    s->mark =
        proven_mark(&g->proven, buf_as_span(&s->user), buf_as_span(&s->password), span_of(s->hash));
}

/* The link to the open check that equals S, or the end of the list. Needs the lock. */
static struct secret **find_open(struct guard *g, const struct secret *s)
{
    struct secret **link = &g->open;

    while (*link != NULL && memcmp(&(*link)->mark, &s->mark, sizeof(s->mark)) != 0)
        link = &(*link)->next_open;
    return link;
}

/* Gives S and its twins back. */
static void finish(struct guard *g, struct secret *s)
{
    bool ok = s->ok;

    pthread_mutex_lock(&g->lock);
    if (s->task == SECRET_CHECK)
        *find_open(g, s) = s->next_open;
    for (struct secret *twin = s; ok && twin != NULL; twin = twin->next_twin) {
        if (twin->has_taken_try) {
            throttle_give_back(&g->users, buf_as_span(&twin->user));
            throttle_give_back(&g->addresses, buf_as_span(&twin->address));
        }
    }
    pthread_mutex_unlock(&g->lock);
    for (struct secret *next_twin; s != NULL; s = next_twin) {
        next_twin = s->next_twin;
        s->ok = ok;
        s->done(s);
    }
}

/* ---- the threads ---- */

static void settle_check(struct guard *g, struct secret *s)
{
    if (s->ok)
        proven_add(&g->proven, s->mark);
    pthread_mutex_lock(&g->lock);
    g->stats.right += s->ok;
    g->stats.wrong += !s->ok;
    pthread_mutex_unlock(&g->lock);
}

static void run(struct guard *g, struct secret *s)
{
    struct span password = buf_as_span(&s->password);

    if (s->task == SECRET_HASH) {
        s->ok = secret_hash(password, s->hash);
        return;
    }
    /* also for a user that is not there: the answer must not tell by its time */
    s->ok = secret_check(password, span_of(s->hash)) && s->known;
    settle_check(g, s);
}

/* SKIP: it is to be given back as it is. */
static struct secret *next(struct guard *g, bool *skip)
{
    pthread_mutex_lock(&g->lock);
    while (g->first == NULL && !g->ending)
        pthread_cond_wait(&g->more, &g->lock);

    struct mail *m = g->first;

    *skip = g->ending;
    if (m != NULL) {
        g->first = m->next;
        if (g->first == NULL)
            g->last = &g->first;
        g->waiting--;
        m->next = NULL;
    }
    pthread_mutex_unlock(&g->lock);
    return m != NULL ? CP_CONTAINER_OF(m, struct secret, mail) : NULL;
}

static void *guard_main(void *arg)
{
    struct guard *g = arg;
    struct secret *s;
    bool skip;

    while ((s = next(g, &skip)) != NULL) {
        if (!skip)
            run(g, s);
        finish(g, s);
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
    pthread_mutex_init(&g->lock, NULL);
    pthread_cond_init(&g->more, NULL);
    g->last = &g->first;
    throttle_init(&g->users, LIMIT_WRONG_BY_USER, LIMIT_WRONG_USER_MS * (uint64_t)NS_PER_MS);
    throttle_init(&g->addresses, LIMIT_WRONG_BY_ADDRESS,
                  LIMIT_WRONG_ADDRESS_MS * (uint64_t)NS_PER_MS);
    for (unsigned want = threads_wanted(); g->n_threads < want; g->n_threads++) {
        int rc = pthread_create(&g->threads[g->n_threads], NULL, guard_main, g);

        if (rc != 0) {
            guard_free(g);
            return err_thread(e, rc, "a thread for passwords");
        }
    }
    *out = g;
    return 0;
}

void guard_end(struct guard *g)
{
    pthread_mutex_lock(&g->lock);
    g->ending = true;
    pthread_cond_broadcast(&g->more);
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
    CP_ASSERT(g->first == NULL);
    pthread_cond_destroy(&g->more);
    pthread_mutex_destroy(&g->lock);
    explicit_bzero(&g->proven, sizeof(g->proven));
    mem_free(g);
}

/* ---- asking ---- */

bool guard_knows(struct guard *g, struct span user, struct span password, struct span hash)
{
    return proven_has(&g->proven, proven_mark(&g->proven, user, password, hash));
}

/* Needs the lock. */
static enum guard_answer take_try(struct guard *g, struct secret *s)
{
    uint64_t now_ns = clock_mono_ns(&clock_system);
    struct span address = buf_as_span(&s->address);

    if (g->waiting >= LIMIT_SECRETS)
        return GUARD_FULL;
    if (!throttle_take(&g->addresses, address, now_ns))
        return GUARD_TOO_MANY;
    if (!throttle_take(&g->users, buf_as_span(&s->user), now_ns)) {
        throttle_give_back(&g->addresses, address);
        return GUARD_TOO_MANY;
    }
    s->has_taken_try = true;
    return GUARD_TAKEN;
}

enum guard_answer guard_admit(struct guard *g, struct secret *s)
{
    set_mark(g, s);
    pthread_mutex_lock(&g->lock);

    enum guard_answer answer = *find_open(g, s) != NULL ? GUARD_TAKEN : take_try(g, s);

    g->stats.refused += answer == GUARD_FULL;
    g->stats.throttled += answer == GUARD_TOO_MANY;
    pthread_mutex_unlock(&g->lock);
    return answer;
}

/* Needs the lock. */
static bool take_task(struct guard *g, struct secret *s)
{
    struct secret **open = s->task == SECRET_CHECK ? find_open(g, s) : NULL;

    if (open != NULL && *open != NULL) {
        s->next_twin = (*open)->next_twin;
        (*open)->next_twin = s;
        return true;
    }
    if (g->waiting >= LIMIT_SECRETS)
        return false;
    if (open != NULL)
        *open = s;
    *g->last = &s->mail;
    g->last = &s->mail.next;
    g->waiting++;
    pthread_cond_signal(&g->more);
    return true;
}

bool guard_ask(struct guard *g, struct secret *s)
{
    CP_ASSERT(s->done != NULL);
    s->mail.next = NULL;
    set_mark(g, s);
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
    out->waiting = g->waiting;
    pthread_mutex_unlock(&g->lock);
}
