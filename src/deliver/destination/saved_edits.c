/* The edits that going back puts back: see saved_edits.h. */
#include "deliver/destination/saved_edits.h"

#include "base/durable_file.h"
#include "base/file.h"
#include "deliver/destination/destination_priv.h"
#include "deliver/destination/edits.h"
#include "deliver/destination/mirror.h"

#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <unistd.h>

#define SAVED "edits"
/* A directory with a hard link to each file that is too large to read. */
#define LARGE "edits.large"

#define IS_LARGE ((mode_t)1 << 16) /* in a saved mode: the bytes are the path of that link */

struct saved_edit {
    struct files_rights rights; /* its mode has the type, and is 0 for a deletion */
    struct span acl, bytes;
};

/* Returns 0 or -errno. */
static int link_large(const struct destination *d, const struct file_walk *w, const char *path,
                      struct buf *link)
{
    buf_clear(link);
    buf_printf(link, LARGE "/%016" PRIx64 COPIES_SUFFIX,
               destination_sum(span_of(path), 0, SPAN("")));

    struct span name = span_of(buf_cstr(link));
    int dir = file_tree_open_directory_of(d->work, &name);
    int rc = dir < 0 ? -errno : files_remove(dir, name.ptr);

    if (rc == 0 && (linkat(w->dir, w->name, dir, name.ptr, 0) != 0 || !file_tree_sync(dir)))
        rc = -errno;
    if (dir >= 0)
        close(dir);
    return rc;
}

/* Returns 0 or -errno. */
static int read_edit(const struct destination *d, struct file_walk *w, const char *path,
                     struct files_rights *rights, struct buf *bytes)
{
    int rc = file_tree_status(w->dir, w->name, &w->status);
    const mode_t mode = w->status.stx_mode;

    if (S_ISREG(mode)) {
        int fd = file_tree_open(w->dir, w->name);

        rc = fd < 0 ? -errno : files_rights_read(fd, rights);
        if (fd >= 0)
            close(fd);
    }
    if (rc == 0 && (S_ISREG(mode) || S_ISLNK(mode)))
        rc = destination_read_bytes(w, bytes);
    rights->mode = rc == -EFBIG ? mode | IS_LARGE : mode;
    return rc == -EFBIG ? link_large(d, w, path, bytes) : rc;
}

/* A directory or a special file has no bytes to put back. A large file that cannot be linked needs
 * no saving, because a change that would replace it fails when it keeps its copy. */
static int add_edit(const struct destination *d, const char *path, struct base base,
                    struct buf *out, struct err *e)
{
    SCOPED(buf) whole = {0}, bytes = {0};
    struct span name;
    SCOPED(files_rights) rights = {0};
    struct file_walk w = {.dir = destination_open_place(d, path, &whole, &name)};

    w.name = name.ptr;

    int rc = w.dir < 0 ? -errno : read_edit(d, &w, path, &rights, &bytes);

    if (w.dir >= 0)
        close(w.dir);
    if ((rights.mode & IS_LARGE) != 0 && (rc == -EXDEV || rc == -EPERM))
        return 0;
    if (rc != 0) {
        content_refuse(path[0] != '\0' ? span_of(path) : buf_as_span(&d->name), strerror(-rc), e);
        return e->code = rc;
    }
    if (rights.mode != 0 && !S_ISREG(rights.mode) && !S_ISLNK(rights.mode))
        return 0;
    base_encode(out, path, base);
    state_file_add_text(out, buf_as_span(&rights.acl));
    state_file_add_number(out, rights.mode);
    state_file_add_number(out, w.status.stx_uid);
    state_file_add_number(out, w.status.stx_gid);
    state_file_add_text(out, buf_as_span(&bytes));
    return 0;
}

int saved_edits_store(struct destination *d, struct err *e)
{
    json_auto_t *bases = json_object(), *edits = json_object();
    SCOPED(buf) bytes = {0};
    const char *path;
    json_t *unused;

    if (edits_find(d, bases, edits, e) != 0)
        return e->code;
    json_object_foreach(edits, path, unused)
    {
        const struct base base = bases_get(edits, path);

        /* After SIGHUP, an edit must not return. */
        if (base.rest != BASE_RELEASED && add_edit(d, path, base, &bytes, e) != 0)
            return e->code;
    }
    return bytes.len > 0 ? state_file_update(destination_state(d), SAVED, buf_as_span(&bytes), e)
                         : saved_edits_forget(d, e);
}

/* Returns 0 or -errno. */
static int stage_edit(const struct destination *d, const struct saved_edit *edit)
{
    SCOPED(buf) target = {0};

    if ((edit->rights.mode & IS_LARGE) != 0) {
        buf_span(&target, edit->bytes);
        return linkat(d->work, buf_cstr(&target), d->stage, d->name.ptr, 0) == 0 ? 0 : -errno;
    }
    if (S_ISLNK(edit->rights.mode)) {
        buf_span(&target, edit->bytes);
        return symlinkat(buf_cstr(&target), d->stage, d->name.ptr) == 0 ? 0 : -errno;
    }

    int fd = openat(d->stage, d->name.ptr, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600);
    SCOPED(files_rights) rights = edit->rights;

    if (fd < 0)
        return -errno;
    buf_span(&rights.acl, edit->acl);
    rights.mode &= ACCESSPERMS;
    rights.user = files_rights_are_ours(rights.user) ? rights.user : geteuid();
    rights.group = files_group_is_ours(rights.group) ? rights.group : getegid();

    int rc = file_write_fd(fd, edit->bytes);

    if (rc == 0)
        rc = files_rights_set(fd, &rights, NULL);

    int closed = durable_file_close(fd);

    return rc != 0 ? rc : closed;
}

static void warn_not_written(const struct destination *d, const char *path, const char *reason)
{
    SCOPED(buf) command = {0};
    struct err e;

    content_refuse(path[0] != '\0' ? span_of(path) : buf_as_span(&d->name), reason, &e);
    destination_add_kept_command(&command, d);
    fprintf(stderr, "Warning: %s: an edit is not restored: %s. To list the copies, run: %s\n",
            d->path.ptr, e.text, buf_cstr(&command));
}

/* Returns whether the edit is in place. What has taken its place meanwhile stays. */
static bool write_edit(const struct destination *d, const char *path, const struct saved_edit *edit)
{
    SCOPED(buf) whole = {0};
    struct err e = {0};
    struct span name;
    struct statx now;
    const int dir = destination_open_place(d, path, &whole, &name);
    int rc = dir < 0 ? -errno : file_tree_status(dir, name.ptr, &now);

    if (rc == 0 && now.stx_mode != 0 && (S_ISDIR(now.stx_mode) || spared_has(&d->spared, path)))
        rc = -EEXIST;
    else if (rc == 0 && edit->rights.mode == 0)
        rc = files_remove(dir, name.ptr);
    else if (rc == 0 && (rc = stage_edit(d, edit)) == 0)
        rc = mirror_run(d->work, NULL, (struct mirror_end){d->stage, d->name.ptr},
                        (struct mirror_end){dir, name.ptr}, &e);
    (void)!files_remove(d->stage, d->name.ptr); /* the end of the change retries */
    if (dir >= 0)
        close(dir);
    if (rc != 0 && rc != -EEXIST)
        warn_not_written(d, path, e.code != 0 ? e.text : strerror(-rc));
    return rc == 0;
}

static struct saved_edit take_edit(struct reader *r)
{
    struct saved_edit edit = {.acl = state_file_take_text(r)};

    edit.rights.mode = (mode_t)state_file_take_number(r, IS_LARGE | UINT16_MAX);
    edit.rights.user = (uid_t)state_file_take_number(r, UINT32_MAX);
    edit.rights.group = (gid_t)state_file_take_number(r, UINT32_MAX);
    edit.bytes = state_file_take_text(r);
    return edit;
}

int saved_edits_add_taken(struct destination *d, struct err *e)
{
    json_auto_t *bases = json_object(), *edits = json_object();
    SCOPED(buf) bytes = {0}, saved = {0};
    const char *path;
    json_t *unused;

    if (edits_find(d, bases, edits, e) != 0 ||
        state_file_read_or_empty(destination_state(d), SAVED, &bytes, e) != 0)
        return e->code;
    for (struct reader r = {.rest = buf_as_span(&bytes)}; r.rest.len > 0 && !r.short_of;) {
        (void)base_decode(&r, &saved);
        (void)take_edit(&r);
        json_object_del(edits, saved.ptr);
    }

    const size_t bytes_before = bytes.len;

    json_object_foreach(edits, path, unused)
    {
        if (base_is_none(bases_get(edits, path)) &&
            add_edit(d, path, (struct base){0}, &bytes, e) != 0)
            return e->code;
    }
    return bytes.len > bytes_before
               ? state_file_write(destination_state(d), SAVED, buf_as_span(&bytes), e)
               : 0;
}

/* A file of the failed change that is edited too gets a copy, and is replaced by its key. So is one
 * whose edit cannot be written, because nothing must stop the way back. */
int saved_edits_put_back(struct destination *d, const struct files *files, struct err *e)
{
    json_auto_t *bases = json_object(), *edits = json_object();
    SCOPED(buf) bytes = {0}, path = {0};

    if (state_file_read_or_empty(destination_state(d), SAVED, &bytes, e) != 0 ||
        (bytes.len > 0 && edits_find(d, bases, edits, e) != 0))
        return e->code;
    for (struct reader r = {.rest = buf_as_span(&bytes)}; r.rest.len > 0 && !r.short_of;) {
        const struct base base = base_decode(&r, &path);
        const struct saved_edit edit = take_edit(&r);
        bool is_edited = json_object_get(edits, path.ptr) != NULL;

        if (r.short_of || r.wrong || (is_edited && !base_is_same(bases_get(edits, path.ptr), base)))
            continue;
        if (!d->is_way_back &&
            (destination_adopts(d) || !base_is_same(base, base_of(d, files, path.ptr))))
            continue;
        bases_set(bases, path.ptr, base); /* so that a retry finds it as an edit */
        if (!is_edited &&
            (bases_store(d, bases, e) != 0 || destination_mark_reload(d, true, e) != 0))
            return e->code;
        if (is_edited || write_edit(d, path.ptr, &edit))
            edits_hold_one(d, path.ptr, base);
    }
    return 0;
}

int saved_edits_forget(const struct destination *d, struct err *e)
{
    const struct state_dir state = destination_state(d);

    if (state_file_may_exist(state, SAVED) && state_file_remove(state, SAVED, e) != 0)
        return e->code;

    int rc = state_file_may_exist(state, LARGE) ? files_remove(state.fd, LARGE) : 0;

    return rc == 0 ? 0 : err_sys(e, -rc, "remove %s/" LARGE, state.path);
}
