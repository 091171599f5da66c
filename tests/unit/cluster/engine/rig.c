#include "rig.h"
#include "subscriber.h"

#include "cluster/engine/status.h"
#include "data/store/read.h"

#include <dirent.h>
#include <ftw.h>
#include <pthread.h>
#include <stdio.h>
#include <unistd.h>

bool rig_get(struct engine *engine, const char *path, char *value, size_t room)
{
    const struct node *node;
    size_t cause;
    const struct version *version = store_pin(engine_store(engine), 0);
    bool found = read_find(version, span_of(path), &node, &cause) == V2_OK;
    if (found) {
        struct node_view view;
        node_view(node, &view);
        snprintf(value, room, "%.*s", (int)view.value.len, view.value.ptr);
    }
    store_unpin(engine_store(engine), 0);
    return found;
}

unsigned rig_files(const char *data_dir, const char *folder, const char *suffix)
{
    char path[128];
    unsigned n = 0;
    snprintf(path, sizeof(path), "%s/member/%s", data_dir, folder);
    DIR *dir = opendir(path);
    ck_assert_ptr_nonnull(dir);
    for (struct dirent *file; (file = readdir(dir)) != NULL;) {
        size_t len = strlen(file->d_name), end = strlen(suffix);
        n += len > end && strcmp(file->d_name + len - end, suffix) == 0;
    }
    closedir(dir);
    return n;
}

static int remove_one(const char *path, const struct stat *st CP_UNUSED, int kind CP_UNUSED,
                      struct FTW *ftw CP_UNUSED)
{
    return remove(path);
}

void rig_remove(const char *data_dir)
{
    ck_assert_int_eq(nftw(data_dir, remove_one, 8, FTW_DEPTH | FTW_PHYS), 0);
}

/* Guards `held`, and what the engine tells each watch. */
static pthread_mutex_t lock = PTHREAD_MUTEX_INITIALIZER;
static pthread_cond_t changed = PTHREAD_COND_INITIALIZER;
static const char *held;

int rig_sync_later(void *ctx, int fd)
{
    char name[64], path[256];
    snprintf(name, sizeof(name), "/proc/self/fd/%d", fd);
    ssize_t n = readlink(name, path, sizeof(path) - 1);
    path[n > 0 ? n : 0] = '\0';
    pthread_mutex_lock(&lock);
    while (held != NULL && strncmp(path, held, strlen(held)) == 0)
        pthread_cond_wait(&changed, &lock);
    pthread_mutex_unlock(&lock);
    return diskio_system.datasync(ctx, fd);
}

void rig_hold_syncs(const char *prefix)
{
    pthread_mutex_lock(&lock);
    held = prefix;
    pthread_cond_broadcast(&changed);
    pthread_mutex_unlock(&lock);
}

static void note(bool *what)
{
    pthread_mutex_lock(&lock);
    *what = true;
    pthread_cond_broadcast(&changed);
    pthread_mutex_unlock(&lock);
}

static void wait_for(const bool *what)
{
    pthread_mutex_lock(&lock);
    while (!*what)
        pthread_cond_wait(&changed, &lock);
    pthread_mutex_unlock(&lock);
}

static void hear(struct subscription *subscription, struct event *event)
{
    struct rig_watch *w = CP_CONTAINER_OF(subscription, struct rig_watch, watch.subscription);
    pthread_mutex_lock(&lock);
    CP_ASSERT(w->n_seen < RIG_EVENTS);
    w->seen[w->n_seen++] = event_ref(event);
    pthread_cond_broadcast(&changed);
    pthread_mutex_unlock(&lock);
}

static void on_wake(struct subscription *s)
{
    subscriber_read_news(s, hear);
}

static void on_opened(struct watch *watch)
{
    subscriber_read_recent(&watch->subscription, hear);
    note(&CP_CONTAINER_OF(watch, struct rig_watch, watch)->opened);
}

static void on_ended(struct watch *watch)
{
    note(&CP_CONTAINER_OF(watch, struct rig_watch, watch)->ended);
}

static void on_closed(struct watch *watch)
{
    note(&CP_CONTAINER_OF(watch, struct rig_watch, watch)->closed);
}

static void begin_watch(struct rig_watch *w, struct engine *engine, const char *path,
                        uint64_t since, bool recursive, bool outlasts_outage)
{
    *w = (struct rig_watch){.engine = engine};
    w->watcher = (struct watcher){.path = span_of(path), .recursive = recursive};
    w->watch = (struct watch){.subscription = {.watchers = &w->watcher,
                                               .n_watchers = 1,
                                               .after = since > 0 ? since - 1 : WATCH_FROM_NOW,
                                               .stream = true,
                                               .outlasts_outage = outlasts_outage,
                                               .wake = on_wake},
                              .opened = on_opened,
                              .ended = on_ended,
                              .closed = on_closed};
    ck_assert(engine_watch(engine, &w->watch));
    engine_ring(engine);
    wait_for(&w->opened);
}

void rig_watch(struct rig_watch *w, struct engine *engine, const char *path, uint64_t since,
               bool recursive)
{
    begin_watch(w, engine, path, since, recursive, false);
}

void rig_watch_through_outages(struct rig_watch *w, struct engine *engine)
{
    begin_watch(w, engine, "/", 0, true, true);
}

bool rig_watch_until(struct rig_watch *w, unsigned count, uint64_t index)
{
    pthread_mutex_lock(&lock);
    while (!w->ended && (w->n_seen < count || w->seen[w->n_seen - 1]->index < index))
        pthread_cond_wait(&changed, &lock);
    bool ended = w->ended;
    pthread_mutex_unlock(&lock);
    return !ended;
}

void rig_unwatch(struct rig_watch *w)
{
    if (w->watch.code == V2_OK || w->ended) {
        engine_unwatch(w->engine, &w->watch);
        wait_for(&w->closed);
    }
    subscription_release(&w->watch.subscription);
    for (unsigned i = 0; i < w->n_seen; i++)
        event_unref(w->seen[i]);
}
