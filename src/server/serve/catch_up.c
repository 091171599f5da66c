#include "server/serve/catch_up.h"

#include "base/mem.h"

/* Engine thread. */
static void on_read(struct quorum_read *read)
{
    struct catch_up *c = read->owner;

    if (read->code == V2_OK) {
        atomic_store(&c->api->caught_up_index, store_index(engine_store(c->api->engine)));
        warnings_on_catch_up(c->warnings);
    } else {
        atomic_store(&c->has_started, false);
    }
    buf_fini(&read->cause);
    mem_free(read);
}

void catch_up_in_background(struct catch_up *c)
{
    if (atomic_exchange(&c->has_started, true))
        return;

    struct quorum_read *read = mem_zalloc(sizeof(*read));

    read->owner = c;
    read->done = on_read;
    if (engine_read(c->api->engine, read)) {
        engine_poke(c->api->engine);
        return;
    }
    read->code = V2_RAFT_INTERNAL;
    on_read(read);
}
