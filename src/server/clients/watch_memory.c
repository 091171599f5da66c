#include "server/clients/watch_memory.h"

#include "base/num.h"

/* The memory that a connection is charged covers so many bytes of watched paths. */
#define PATH_BYTES_COVERED 4096

/* Returns the new sum. */
static size_t set_part(atomic_size_t *sum, size_t *part, size_t bytes)
{
    size_t more = bytes - *part; /* or, by wrapping round, less */

    *part = bytes;
    return atomic_fetch_add_explicit(sum, more, memory_order_relaxed) + more;
}

bool watch_memory_count_paths(struct watch_memory *m, struct worker *w, size_t bytes)
{
    size_t before = m->path_bytes;

    (void)set_part(&w->server->path_bytes, &m->path_bytes, num_excess(bytes, PATH_BYTES_COVERED));
    return m->path_bytes > before;
}

void watch_memory_count_state(struct watch_memory *m, struct worker *w, size_t bytes)
{
    w->state_bytes += bytes - m->state_bytes;
    m->state_bytes = bytes;
}

size_t watch_memory_count_stalled(struct watch_memory *m, struct worker *w, size_t bytes)
{
    return set_part(&w->server->stalled_bytes, &m->stalled_bytes, bytes);
}

size_t watch_memory_of_worker(const struct worker *w)
{
    return memory_share(w->server->conf.memory, SHARE_WATCHERS) / w->server->n_workers;
}
