#include "storage/etcd/read_dir.h"

#include "base/mem.h"
#include "storage/disk/file_names.h"
#include "storage/etcd/etcd_store.h"
#include "storage/etcd/log_files.h"
#include "storage/etcd/member_changes.h"
#include "storage/etcd/replay.h"
#include "storage/etcd/summary.h"
#include "storage/etcd/v3_database.h"

#include <errno.h>
#include <inttypes.h>
#include <stdarg.h>
#include <stdio.h>

#define PROGRESS_ENTRIES 1024 /* after so many the progress is told */
#define NOTE_BYTES       8192 /* enough for the longest path and a reason */

struct reading {
    const struct etcd_conf *conf;
    struct etcd_store *state;
    uint64_t last_index, last_term; /* of what is in STATE */
    struct log_files log;
};

void etcd_note(const struct etcd_conf *conf, const char *fmt, ...)
{
    char text[NOTE_BYTES];
    va_list args;
    va_start(args, fmt);
    vsnprintf(text, sizeof(text), fmt, args);
    va_end(args);
    conf->note(conf->ctx, text);
}

/* The snapshot takes most of the time, if there is one; then the log. */
static void tell_progress(const struct reading *r, uint64_t from, uint64_t share, uint64_t done,
                          uint64_t all)
{
    if (r->conf->progress != NULL)
        r->conf->progress(r->conf->ctx, from + share * done / all, 100);
}

static void on_snapshot_progress(void *ctx, uint64_t done, uint64_t all)
{
    tell_progress(ctx, 0, 90, done, all);
}

static int load_snapshot(struct reading *r, const char *path, struct err *e)
{
    struct snapshot_file file;
    int rv = snapshot_file_open(&file, path, e);
    if (rv != 0)
        return rv;
    struct etcd_store *state = etcd_store_new();
    rv = etcd_store_load(state, &file, (struct etcd_store_progress){on_snapshot_progress, r}, e);
    if (rv == 0) {
        etcd_store_free(r->state);
        r->state = state;
        r->last_index = file.last_index;
        r->last_term = file.last_term;
    } else {
        err_wrap(e, "%s", path);
        etcd_store_free(state);
    }
    snapshot_file_close(&file);
    return rv;
}

/* The newest good one. None is fine: the log may have all. */
static int load_newest_snapshot(struct reading *r, struct err *e)
{
    struct file_names names;
    char *dir = mem_printf("%s/member/snap", r->conf->dir);
    int rv = file_names_read(&names, &diskio_system, dir, ".snap");
    bool found = rv != 0;
    if (rv != 0)
        err_sys(e, -rv, "open %s", dir);
    for (size_t i = names.n; !found && i-- > 0;) {
        char *path = file_name_path(dir, names.v[i], ".snap");
        rv = load_snapshot(r, path, e);
        found = rv != ERR_CORRUPT;
        if (!found)
            etcd_note(r->conf, "%s; the snapshot before it and the log are used", e->text);
        mem_free(path);
    }
    mem_free(names.v);
    mem_free(dir);
    return rv == ERR_CORRUPT || rv == -ENOENT ? 0 : rv;
}

static int read_log(struct reading *r, struct err *e)
{
    char *usual = mem_printf("%s/member/wal", r->conf->dir);
    const char *dir = r->conf->wal_dir != NULL ? r->conf->wal_dir : usual;
    int rv = log_files_read(&r->log, dir, r->last_index, r->conf, e);
    log_files_drop_outdated(&r->log, r->last_term);
    mem_free(usual);
    return rv;
}

/* All entries, committed or not: an acknowledged write may be beyond the commit index on every
 * member after a crash of the cluster. */
static int replay_log(struct reading *r, struct err *e)
{
    uint64_t from = r->last_index > 0 ? 90 : 0;
    int rv = 0;
    replay_choose_rules(r->state, r->log.entries, r->log.n);
    for (size_t i = 0; rv == 0 && i < r->log.n; i++) {
        rv = replay_entry(r->state, r->log.entries[i], r->conf->now_ns, &r->last_term, e);
        if (i % PROGRESS_ENTRIES == 0)
            tell_progress(r, from, 100 - from, i, r->log.n);
    }
    r->last_index += r->log.n;
    return rv;
}

/* Version 2 has no such file, and the v2 data does not need it. */
static bool has_v3_keys(const char *dir)
{
    struct mapped_file file;
    struct err ignored;
    char *path = mem_printf("%s/member/snap/db", dir);
    bool has = mapped_file_open(&file, path, &ignored) == 0 && v3_database_has_keys(file.bytes);
    mapped_file_close(&file);
    mem_free(path);
    return has;
}

/* Gives all that R has to OUT. */
static void hand_over(struct reading *r, struct load_result *out)
{
    struct etcd_store *s = r->state;
    uint64_t index = store_index(s->keys);
    *out = (struct load_result){.head = {.index = index,
                                         .raft_index = r->last_index,
                                         .raft_term = r->last_term,
                                         .time_ns = r->conf->now_ns,
                                         .history_oldest = history_oldest(&s->history)},
                                .store = s->keys,
                                .events = mem_alloc(s->history.events * sizeof(struct event *))};
    struct event_list history = history_list(&s->history);
    struct event_cursor at = {0};
    for (struct event *e; (e = event_list_next(&history, &at)) != NULL;)
        out->events[out->n_events++] = event_ref(e);
    event_list_fini(&history);
    s->keys = NULL;
}

static int read_all(struct reading *r, struct load_result *out, struct etcd_info *info,
                    struct err *e)
{
    int rv = load_newest_snapshot(r, e);
    if (rv == 0)
        rv = read_log(r, e);
    if (rv == 0)
        rv = replay_log(r, e);
    if (rv != 0)
        return rv;
    etcd_store_finish(r->state);
    rv = summary_make(r->state, r->conf, info, e);
    if (rv != 0)
        return rv;
    members_describe(r->state, &info->members);
    info->learner_id = r->state->learner_id;
    info->has_v3_writes = r->state->has_v3_writes || has_v3_keys(r->conf->dir);
    info->cluster_id = r->log.cluster_id;
    info->member_id = r->log.member_id;
    info->in_use = r->log.in_use;
    info->last_index = r->last_index;
    info->last_term = r->last_term;
    hand_over(r, out);
    return 0;
}

int etcd_read_dir(const struct etcd_conf *conf, struct load_result *out, struct etcd_info *info,
                  struct err *e)
{
    struct reading r = {.conf = conf, .state = etcd_store_new()};
    *out = (struct load_result){.store = NULL};
    *info = (struct etcd_info){.last_index = 0};
    int rv = read_all(&r, out, info, e);
    log_files_close(&r.log);
    etcd_store_free(r.state);
    return rv;
}
