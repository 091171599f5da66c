#include "server/serve/catch_up.h"

#include "base/mem.h"

/* Engine thread. */
static void on_read(struct quorum_read *read)
{
    struct api *api = read->owner;

    if (read->code == V2_OK)
        atomic_store(&api->caught_up_index, store_index(engine_store(api->engine)));
    atomic_store(&api->is_catching_up, false);
    buf_fini(&read->cause);
    mem_free(read);
}

void catch_up_in_background(struct api *api)
{
    if (atomic_load(&api->caught_up_index) != API_NOT_CAUGHT_UP ||
        atomic_exchange(&api->is_catching_up, true))
        return;

    struct quorum_read *read = mem_zalloc(sizeof(*read));

    read->owner = api;
    read->done = on_read;
    if (engine_read(api->engine, read)) {
        engine_poke(api->engine);
        return;
    }
    read->code = V2_RAFT_INTERNAL;
    on_read(read);
}
