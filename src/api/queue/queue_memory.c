#include "api/queue/queue_memory.h"

#include "base/mem.h"

struct queue_memory *queue_memory_new(void)
{
    struct queue_memory *m = mem_zalloc(sizeof *m);
    pthread_mutex_init(&m->runs.lock, NULL);
    pthread_mutex_init(&m->running.lock, NULL);
    return m;
}

void queue_memory_free(struct queue_memory *m)
{
    if (m == NULL)
        return;
    for (size_t i = 0; i < CP_COUNT(m->running.lists); i++)
        blob_unref(m->running.lists[i].jobs);
    pthread_mutex_destroy(&m->running.lock);
    pthread_mutex_destroy(&m->runs.lock);
    mem_free(m);
}
