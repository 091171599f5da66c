#include "cli/admin/target.h"

#include "base/mem.h"
#include "cli/admin/part_lock.h"
#include "storage/disk/datadir.h"
#include "storage/disk/diskio.h"
#include "storage/disk/segment_note.h"

#include <errno.h>
#include <ftw.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#define LOG_PART  "log.part"
#define LOCK      ".lock" /* after the name of a part */
#define WALK_FDS  8

/* ---- one part ---- */

struct looking {
    const char *dir;
    const char *part; /* may be there */
    bool ignores_old;
    char *found;
};

static bool is_old_folder(const char *dir, const char *name)
{
    struct stat st;
    char *path = datadir_join(dir, name);
    bool is_old = strncmp(name, "old-", 4) == 0 && stat(path, &st) == 0 && S_ISDIR(st.st_mode);
    mem_free(path);
    return is_old;
}

static bool is_part_or_its_lock(const char *name, const char *part)
{
    size_t n = strlen(part);
    return strncmp(name, part, n) == 0 && (name[n] == '\0' || strcmp(name + n, LOCK) == 0);
}

/* The root of a file system of its own counts as empty. */
static int on_name(void *arg, const char *name)
{
    struct looking *l = arg;
    if (l->found == NULL && strcmp(name, "lost+found") != 0 && !is_part_or_its_lock(name, l->part) &&
        !segment_note_is_name(name) && !(l->ignores_old && is_old_folder(l->dir, name)))
        l->found = mem_strdup(name);
    return 0;
}

static int must_be_empty(const char *dir, const char *part, bool ignores_old, struct err *e)
{
    struct looking l = {.dir = dir, .part = part, .ignores_old = ignores_old};
    int rv = diskio_system.list(NULL, dir, on_name, &l);
    if (rv == -ENOENT)
        rv = 0;
    else if (rv < 0)
        err_sys(e, -rv, "list %s", dir);
    else if (l.found != NULL)
        rv = err_set(e, ERR_USAGE,
                     "%s is not empty: there is %s in it; give an empty or new directory", dir,
                     l.found);
    mem_free(l.found);
    return rv;
}

static int remove_one(const char *path, const struct stat *st, int type, struct FTW *at)
{
    (void)st;
    (void)type;
    return at->level == 0 ? 0 : remove(path);
}

static int empty_part(const struct target_part *p)
{
    return nftw(p->path, remove_one, WALK_FDS, FTW_DEPTH | FTW_PHYS) < 0 ? -errno : 0;
}

static int begin_part(struct target_part *p, const char *dir, const char *name, bool ignores_old,
                      struct err *e)
{
    int rv = must_be_empty(dir, name, ignores_old, e);
    p->path = datadir_join(dir, name);
    p->lock = mem_printf("%s" LOCK, p->path);
    if (rv == 0)
        rv = datadir_make(dir, e);
    if (rv == 0 && (p->lock_fd = part_lock_directory(p->path, p->lock, e)) < 0)
        rv = p->lock_fd;
    p->begun = rv == 0;
    if (rv == 0) /* another run may have finished meanwhile */
        rv = must_be_empty(dir, name, ignores_old, e);
    if (rv == 0)
        rv = datadir_make_one(p->path, e);
    if (rv == 0 && (rv = empty_part(p)) < 0)
        err_sys(e, -rv, "remove what is left in %s", p->path);
    return rv;
}

static void end_part(struct target_part *p)
{
    if (p->begun)
        part_lock_release(p->lock_fd, p->lock);
    mem_free(p->lock);
    mem_free(p->path);
}

static void abort_part(struct target_part *p)
{
    if (p->begun) {
        (void)empty_part(p); /* the next run tries again */
        (void)rmdir(p->path);
    }
    end_part(p);
}

/* ---- all of it ---- */

int target_begin(struct target *t, const char *dir, const char *log, bool ignores_old,
                 struct err *e)
{
    *t = (struct target){.dir = mem_strdup(dir), .log = log != NULL ? mem_strdup(log) : NULL};
    int rv = begin_part(&t->data, dir, DATADIR_PART, ignores_old, e);
    if (rv == 0 && log != NULL)
        rv = begin_part(&t->apart, log, LOG_PART, false, e);
    t->snap = datadir_join(t->data.path, "snap");
    t->wal = rv == 0 && log != NULL ? mem_strdup(t->apart.path) : datadir_join(t->data.path, "wal");
    if (rv == 0)
        rv = datadir_make(t->snap, e);
    return rv == 0 ? datadir_make(t->wal, e) : rv;
}

static void target_fini(struct target *t)
{
    mem_free(t->dir);
    mem_free(t->log);
    mem_free(t->wal);
    mem_free(t->snap);
    *t = (struct target){.dir = NULL};
}

void target_abort(struct target *t)
{
    abort_part(&t->apart);
    abort_part(&t->data);
    target_fini(t);
}

struct moving {
    const char *from, *to;
};

static int move_one(void *arg, const char *name)
{
    const struct moving *m = arg;
    if (strcmp(name, "lost+found") == 0 || is_part_or_its_lock(name, LOG_PART))
        return 0;
    char *from = datadir_join(m->from, name), *to = datadir_join(m->to, name);
    int rv = diskio_system.rename(NULL, from, to);
    mem_free(from);
    mem_free(to);
    return rv;
}

/* The files of a log; there is nothing else in either directory. */
static int move_log(const char *from, const char *to, struct err *e)
{
    struct moving m = {from, to};
    int rv = diskio_system.list(NULL, from, move_one, &m);
    return rv < 0 ? err_sys(e, -rv, "move the log to %s", to)
                  : diskio_sync_dir(&diskio_system, to, e);
}

static int rename_data(struct target *t, struct err *e)
{
    char *member = datadir_join(t->dir, "member");
    int rv = diskio_system.rename(NULL, t->data.path, member);
    if (rv != 0)
        err_sys(e, -rv, "rename %s", t->data.path);
    mem_free(member);
    return rv;
}

/* The log has made its own names durable, the snapshot too, and datadir_make the directories. */
int target_commit(struct target *t, struct err *e)
{
    int rv = t->log != NULL ? move_log(t->wal, t->log, e) : 0;
    if (rv == 0)
        rv = rename_data(t, e);
    if (rv < 0) {
        if (t->log != NULL)
            (void)move_log(t->log, t->wal, NULL); /* where it is removed */
        target_abort(t);
        return rv;
    }
    rv = diskio_sync_dir(&diskio_system, t->dir, e);
    abort_part(&t->apart); /* it is empty */
    end_part(&t->data);
    target_fini(t);
    return rv;
}
