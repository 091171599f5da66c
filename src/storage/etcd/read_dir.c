#include "storage/etcd/read_dir.h"

#include "base/buf.h"
#include "base/mem.h"
#include "storage/etcd/etcd_store.h"
#include "storage/etcd/file_names.h"
#include "storage/etcd/log_files.h"
#include "storage/etcd/replay.h"
#include "storage/etcd/summary.h"

#include <errno.h>
#include <inttypes.h>

#define PROGRESS_ENTRIES 1024 /* after so many the progress is told */

struct reading {
    const struct etcd_conf *conf;
    struct etcd_store *state;
    uint64_t last_index, last_term; /* of what is in STATE */
    struct log_files log;
};

static void note_bad_snapshot(const struct etcd_conf *conf, const struct err *why)
{
    struct buf text = {0};
    buf_printf(&text, "%s; the snapshot before it and the log are used", why->text);
    conf->note(conf->ctx, buf_cstr(&text));
    buf_fini(&text);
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
    struct buf dir = {0}, path = {0};
    buf_printf(&dir, "%s/member/snap", r->conf->dir);
    int rv = file_names_read(&names, buf_cstr(&dir), ".snap", e);
    bool found = rv != 0;
    for (size_t i = names.n; !found && i-- > 0;) {
        buf_clear(&path);
        buf_printf(&path, "%s/%s", buf_cstr(&dir), names.v[i].text);
        rv = load_snapshot(r, buf_cstr(&path), e);
        found = rv != ERR_CORRUPT;
        if (!found)
            note_bad_snapshot(r->conf, e);
    }
    file_names_fini(&names);
    buf_fini(&dir);
    buf_fini(&path);
    return rv == ERR_CORRUPT || rv == -ENOENT ? 0 : rv;
}

static int read_log(struct reading *r, struct err *e)
{
    struct buf dir = {0};
    if (r->conf->wal_dir != NULL)
        buf_printf(&dir, "%s", r->conf->wal_dir);
    else
        buf_printf(&dir, "%s/member/wal", r->conf->dir);
    int rv = log_files_read(&r->log, buf_cstr(&dir), r->last_index, r->conf, e);
    log_files_drop_outdated(&r->log, r->last_term);
    buf_fini(&dir);
    return rv;
}

/* All entries, committed or not: an acknowledged write may be beyond the commit index on every
 * member after a crash of the cluster. */
static int replay_log(struct reading *r, struct err *e)
{
    uint64_t from = r->last_index > 0 ? 90 : 0;
    int rv = 0;
    for (size_t i = 0; rv == 0 && i < r->log.n; i++) {
        rv = replay_entry(r->state, r->log.entries[i], r->conf->now_ns, &r->last_term, e);
        if (i % PROGRESS_ENTRIES == 0)
            tell_progress(r, from, 100 - from, i, r->log.n);
    }
    r->last_index += r->log.n;
    return rv;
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
