/* What a test does with a real engine, whether it runs alone (engine_rig.h) or with others
 * (trio.h). */
#pragma once

#include "cluster/engine/engine.h"
#include "test.h"

/* Copies the value at `path`, as a reader in slot 0 sees it. Returns false if it is missing. */
bool rig_get(struct engine *engine, const char *path, char *value, size_t room);
/* Counts the files of DATA_DIR/member/FOLDER that end with `suffix`. */
unsigned rig_files(const char *data_dir, const char *folder, const char *suffix);
void rig_remove(const char *data_dir);

/* A datasync for struct diskio. It waits while syncs are held for its file. */
int rig_sync_later(void *ctx, int fd);
/* Holds the syncs of all files whose path begins with `prefix`. NULL lets them go. */
void rig_hold_syncs(const char *prefix);

enum { RIG_EVENTS = 1024 };

struct rig_watch {
    struct watch watch;
    struct watcher watcher;
    struct engine *engine;
    bool opened, ended, closed;
    struct event *seen[RIG_EVENTS]; /* valid until rig_unwatch */
    unsigned n_seen;
};

/* Watches from index `since`, or from now if that is 0. Returns when the engine has responded. */
void rig_watch(struct rig_watch *w, struct engine *engine, const char *path, uint64_t since,
               bool recursive);
/* The same for all new changes, with a watch that outlasts outages. */
void rig_watch_through_outages(struct rig_watch *w, struct engine *engine);
/* Waits for `count` events, the last with at least `index`. Returns false if the watch has ended.
 */
bool rig_watch_until(struct rig_watch *w, unsigned count, uint64_t index);
void rig_unwatch(struct rig_watch *w);
