#include "api/common/shared_past.h"

#include "api/common/reply.h"
#include "base/list.h"
#include "base/mem.h"

#include <pthread.h>

struct shared_past {
    struct past_tree *tree;
    /* The rest is for large trees. A private one has no store. */
    struct store *store;
    int pin; /* of the version that the tree lies over */
    struct buf key;
    uint64_t index;
    struct memory_hold memory;
    atomic_uint readers; /* changes under the lock */
    struct list place;
};

/* The lock is also held while a large tree is built, so that only one at a time is not counted. */
static pthread_mutex_t lock = PTHREAD_MUTEX_INITIALIZER;
static struct list in_use = {&in_use, &in_use};

static struct shared_past *find(const struct store *store, struct span key, uint64_t index)
{
    LIST_FOREACH (at, &in_use) {
        struct shared_past *past = CP_CONTAINER_OF(at, struct shared_past, place);

        if (past->store == store && past->index == index && span_eq(buf_as_span(&past->key), key))
            return past;
    }
    return NULL;
}

static struct shared_past *build_large(const struct api_call *call, struct span key, uint64_t index,
                                       struct api_result *out)
{
    struct shared_past past = {.store = engine_store(call->api->engine),
                               .index = index,
                               .memory = {.budget = call->api->memory}};
    size_t room_bytes = memory_hold_room(call->api->memory);

    past.tree = past_tree_new_lasting(view_version(call->view), key, index, room_bytes);
    if (past.tree != NULL && memory_hold(&past.memory, past_tree_bytes(past.tree)) &&
        (past.pin = view_keep(call->view)) >= 0) {
        struct shared_past *kept = mem_dup(&past, sizeof(past));

        buf_span(&kept->key, key);
        list_add_tail(&in_use, &kept->place);
        return kept;
    }
    api_no_room(&out->reply,
                past.tree == NULL && room_bytes >= memory_hold_most(call->api->memory));
    past_tree_free(past.tree);
    memory_release(&past.memory);
    return NULL;
}

struct shared_past *shared_past_take(const struct api_call *call, struct span key, uint64_t index,
                                     struct api_result *out)
{
    struct shared_past small = {
        .tree = past_tree_new_lasting(view_version(call->view), key, index, MEMORY_HOLD_SMALL)};

    if (small.tree != NULL)
        return mem_dup(&small, sizeof(small));
    pthread_mutex_lock(&lock);

    struct shared_past *past = find(engine_store(call->api->engine), key, index);

    if (past == NULL)
        past = build_large(call, key, index, out);
    if (past != NULL)
        past->readers++;
    pthread_mutex_unlock(&lock);
    return past;
}

const struct past_tree *shared_past_tree(const struct shared_past *past)
{
    return past->tree;
}

size_t shared_past_bytes_of_each(const struct shared_past *past)
{
    return past->store != NULL ? past->memory.bytes / atomic_load(&past->readers) : 0;
}

static bool is_last_reader(struct shared_past *past)
{
    pthread_mutex_lock(&lock);

    bool is_last = --past->readers == 0;

    if (is_last)
        list_del(&past->place);
    pthread_mutex_unlock(&lock);
    return is_last;
}

void shared_past_release(struct shared_past *past)
{
    if (past == NULL || (past->store != NULL && !is_last_reader(past)))
        return;
    past_tree_free(past->tree);
    if (past->store != NULL)
        store_pin_release(past->store, past->pin);
    memory_release(&past->memory);
    buf_fini(&past->key);
    mem_free(past);
}
