/* job_walk and running_jobs beside a plain array of jobs. Both jump over claims that they remember,
 * and a wrong jump would hide a job for ever. */
#include "test.h"

#include "api/queue/queue_memory.h"
#include "base/num.h"
#include "base/proto/queue_names.h"
#include "data/store/bulk.h"
#include "data/store/node.h"

#include <stdio.h>
#include <stdlib.h>

#define NAMES 3000
#define STEPS 300
#define SEEDS 6

enum { NEW_SLOT, OLD_SLOT }; /* of the two readers */

struct place {
    bool has_job, has_claim, is_running; /* a claim that is not running is a delay */
    uint64_t busy_index;                 /* the last one after which it had no free job */
};

static struct {
    struct store *store;
    struct queue_memory *memory;
    char queue[24];
    unsigned random;
    struct place now[NAMES], then[NAMES];
    const struct version *old; /* the state `then`, pinned; or NULL */
} model;

static unsigned below(unsigned limit)
{
    return (unsigned)rand_r(&model.random) % limit;
}

static bool is_free(const struct place *p)
{
    return p->has_job && !p->has_claim;
}

static struct span key_of(unsigned name, const char *prefix, struct buf *out)
{
    SCOPED(buf) job = {0};
    return queue_key_with(queue_key_at(span_of(model.queue), name, &job), prefix, out);
}

static void apply_op(struct store_op op)
{
    struct store_result r;
    ck_assert_int_eq(store_apply(model.store, &op, 0, &r), V2_OK);
}

static void apply(enum op_verb verb, uint32_t flags, struct span key)
{
    apply_op((struct store_op){verb, .flags = flags, .path = key});
}

static struct span claim_value(const struct place *p)
{
    return p->is_running ? SPAN("worker") : SPAN(QUEUE_DELAYED);
}

/* With `writes` false, only the array changes, as while a member lags. */
static void change(unsigned name, bool has_job, bool has_claim, bool writes)
{
    SCOPED(buf) key = {0};
    struct place *p = &model.now[name];
    if (writes && has_job != p->has_job)
        apply(has_job ? OP_PUT : OP_DELETE, 0, key_of(name, "", &key));
    p->is_running = has_claim && below(20) == 0;
    if (writes && (has_claim || p->has_claim)) /* a claim that stays is written again */
        apply_op((struct store_op){has_claim ? OP_PUT : OP_DELETE,
                                   .path = key_of(name, QUEUE_CLAIM_PREFIX, &key),
                                   .value = claim_value(p)});
    p->has_job = has_job;
    p->has_claim = has_claim;
}

static void change_some(bool writes)
{
    unsigned first = below(NAMES), kind = below(8);
    unsigned end = (unsigned)num_min(NAMES, first + (below(4) == 0 ? 1 + below(400) : 1));
    for (unsigned name = first; name < end; name++) {
        if (kind == 0)
            change(name, false, below(2) == 0, writes); /* its claim may be left behind */
        else if (kind <= 3 && (name == first || below(200) == 0))
            change(name, true, false, writes);
        else
            change(name, true, true, writes);
    }
}

static void publish(void)
{
    store_publish(model.store);
    for (struct place *p = model.now; p < model.now + NAMES; p++)
        if (!is_free(p))
            p->busy_index = store_index(model.store);
    (void)store_reclaim(model.store, 1000);
}

static void add_to_snapshot(struct bulk *b, struct span key, bool is_dir, struct span value)
{
    struct err e;
    uint64_t index = key.len > 1;
    const struct bulk_node n = {.path = key,
                                .dir = is_dir,
                                .value = value,
                                .created = index,
                                .modified = index,
                                .version = 1};
    ck_assert_msg(bulk_add(b, &n, &e) == 0, "%s", e.text);
}

/* Its nodes claim to be old, so only the pages can tell the walk that they are new. */
static void install_snapshot(void)
{
    SCOPED(buf) key = {0};
    struct bulk *b = bulk_new(store_index(model.store) + 1 + below(3));
    bulk_sum_trees(b);
    add_to_snapshot(b, SPAN("/"), true, SPAN(""));
    add_to_snapshot(b, span_of(model.queue), true, SPAN(""));
    for (unsigned name = 0; name < NAMES; name++)
        if (model.now[name].has_job)
            add_to_snapshot(b, key_of(name, "", &key), false, SPAN(""));
    for (unsigned name = 0; name < NAMES; name++)
        if (model.now[name].has_claim)
            add_to_snapshot(b, key_of(name, QUEUE_CLAIM_PREFIX, &key), false,
                            claim_value(&model.now[name]));
    store_take_over(model.store, bulk_finish(b));
}

/* Keys that are no jobs, among the jobs and among the claims. */
static void write_other_key(void)
{
    static const char *const prefixes[] = {"", QUEUE_CLAIM_PREFIX, QUEUE_NOTE_PREFIX};
    SCOPED(buf) key = {0};
    (void)key_of(below(NAMES), prefixes[below(CP_COUNT(prefixes))], &key);
    buf_char(&key, 'x');
    apply(OP_PUT, 0, buf_as_span(&key));
}

static void refill_queue(void)
{
    apply(OP_DELETE, OP_DIR | OP_RECURSIVE, span_of(model.queue));
    for (unsigned name = 0; name < NAMES; name++) {
        model.now[name].has_job = model.now[name].has_claim = false;
        change(name, true, below(500) > 0, true);
    }
}

/* A reader with an old version may pass over a job that has been claimed or removed since. */
static void check_walk(const struct version *v, const struct place *places)
{
    struct job_walk w;
    unsigned name = 0;
    ck_assert(job_walk_begin(&w, v, span_of(model.queue)));
    for (;; name++) {
        const struct node *job = job_walk_next_free(&w, &model.memory->runs);
        uint64_t found = NAMES;
        ck_assert(job == NULL || num_u64(node_key(job), &found));
        for (; name < found; name++)
            if (is_free(&places[name]) && model.now[name].busy_index <= version_index(v))
                ck_abort_msg("%s hides the job %u", model.queue, name);
        if (job == NULL)
            return;
        ck_assert_msg(found == name && is_free(&places[name]), "%s offers %u", model.queue, name);
    }
}

static void check_claims(const struct version *v)
{
    struct job_walk w;
    const struct node *claim;
    ck_assert(job_walk_begin(&w, v, span_of(model.queue)));
    for (unsigned name = 0; name < NAMES; name++)
        if (model.now[name].has_job &&
            (job_walk_next(&w, &claim) == NULL || (claim != NULL) != model.now[name].has_claim))
            ck_abort_msg("%s is wrong about the claim of %u", model.queue, name);
    ck_assert_ptr_null(job_walk_next(&w, &claim));
}

static void check_claimed(const struct version *v)
{
    struct job_walk w;
    const struct node *claim, *job;
    uint64_t found;
    ck_assert(job_walk_begin(&w, v, span_of(model.queue)));
    for (unsigned name = 0; name < NAMES; name++)
        if (model.now[name].has_job && model.now[name].has_claim &&
            ((job = job_walk_next_claimed(&w, &claim)) == NULL || !num_u64(node_key(job), &found) ||
             found != name))
            ck_abort_msg("%s misses the claimed job %u", model.queue, name);
    ck_assert_ptr_null(job_walk_next_claimed(&w, &claim));
}

static void check_running(const struct version *v)
{
    SCOPED(running_jobs) running = {0};
    size_t count = 0;
    uint64_t found;
    running_jobs_find(&running, &model.memory->running, v, span_of(model.queue));
    for (unsigned name = 0; name < NAMES; name++)
        if (model.now[name].is_running &&
            (count == running.count ||
             !num_u64(span_make(running.items[count++].name, QUEUE_NAME_DIGITS), &found) ||
             found != name))
            ck_abort_msg("%s misses the running job %u", model.queue, name);
    ck_assert_uint_eq(running.count, count);
}

/* What a reader with an old version finds must not spoil the search of later ones. */
static void search_running(const struct version *v)
{
    SCOPED(running_jobs) running = {0};
    running_jobs_find(&running, &model.memory->running, v, span_of(model.queue));
}

static void take_step(void)
{
    unsigned kind = below(100);
    if (kind < 6) {
        for (unsigned i = below(4); i > 0; i--)
            change_some(false);
        install_snapshot();
    } else if (kind < 8) {
        refill_queue();
    } else if (kind < 16) {
        write_other_key();
    } else {
        for (unsigned i = 1 + below(3); i > 0; i--)
            change_some(true);
    }
    publish();
}

/* It has one thread, so that sanitizer would only take minutes. */
TEST(a_walk_finds_exactly_the_free_and_the_running_jobs, .times = SEEDS,
     .unless = UNDER_THREAD_SANITIZER)
{
    memset(&model, 0, sizeof model);
    model.store = store_new();
    model.memory = queue_memory_new();
    model.random = (unsigned)_i + 1;
    snprintf(model.queue, sizeof model.queue, "/seed-%d", _i);
    apply(OP_PUT, OP_DIR, span_of(model.queue));
    refill_queue();
    publish();
    for (unsigned step = 0; step < STEPS; step++) {
        take_step();
        const struct version *v = store_pin(model.store, NEW_SLOT);
        if (below(4) > 0) /* otherwise the next walk meets more changes at once */
            check_walk(v, model.now);
        if (below(4) > 0)
            check_running(v);
        if (step % 16 == 0) {
            check_claims(v);
            check_claimed(v);
        }
        store_unpin(model.store, NEW_SLOT);
        if (model.old != NULL && below(3) == 0) {
            check_walk(model.old, model.then);
            search_running(model.old);
            store_unpin(model.store, OLD_SLOT);
            model.old = NULL;
        } else if (model.old == NULL) {
            model.old = store_pin(model.store, OLD_SLOT);
            memcpy(model.then, model.now, sizeof model.then);
        }
    }
    if (model.old != NULL)
        store_unpin(model.store, OLD_SLOT);
    store_free(model.store);
    queue_memory_free(model.memory);
}

/* Adds the jobs 1 to 1000, and claims all but `free_name`. Other keys follow the claims. */
static void fill_but(const char *queue, unsigned free_name)
{
    SCOPED(buf) key = {0};
    snprintf(model.queue, sizeof model.queue, "%s", queue);
    for (unsigned name = 1; name <= 1000; name++) {
        apply(OP_PUT, 0, key_of(name, "", &key));
        apply(OP_PUT, 0, key_of(name, name != free_name ? QUEUE_CLAIM_PREFIX : "z", &key));
    }
    apply(OP_PUT, 0, key_of(free_name, QUEUE_OWN_PREFIX "other-", &key));
}

/* Returns the name of the first free job after the name `after`, or 0. */
static uint64_t first_free(const char *queue, const char *after)
{
    struct job_walk w;
    uint64_t name = 0;
    ck_assert(job_walk_begin(&w, store_pin(model.store, NEW_SLOT), span_of(queue)));
    job_walk_seek(&w, span_of(after));
    const struct node *job = job_walk_next_free(&w, &model.memory->runs);
    ck_assert(job == NULL || num_u64(node_key(job), &name));
    store_unpin(model.store, NEW_SLOT);
    return name;
}

TEST(a_run_hides_no_job_of_another_queue_and_none_before_its_start)
{
    model.store = store_new();
    model.memory = queue_memory_new();
    fill_but("/middle", 500);
    fill_but("/last", 1000);
    store_publish(model.store);
    for (unsigned round = 0; round < 2; round++) {
        ck_assert_uint_eq(first_free("/last", ""), 1000);
        ck_assert_uint_eq(first_free("/middle", "00000000000000000500"), 0);
        ck_assert_uint_eq(first_free("/middle", ""), 500);
    }
    store_free(model.store);
    queue_memory_free(model.memory);
}
