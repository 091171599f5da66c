/* The edits that going back puts back: see saved_edits.h. */
#include "deliver/destination/saved_edits.h"

#include "base/durable_file.h"
#include "base/file.h"
#include "deliver/destination/destination_priv.h"
#include "deliver/destination/edits.h"
#include "deliver/destination/mirror.h"

#include <errno.h>
#include <unistd.h>

#define SAVED "edits"

/* What cannot be read is not saved. The change still keeps a copy of it. */
static void add_edit(const struct destination *d, const char *path, struct base base,
                     struct buf *out)
{
    SCOPED(buf) whole = {0}, bytes = {0};
    struct span name;
    SCOPED(files_rights) rights = {0};
    struct file_walk w = {.dir = destination_open_place(d, path, &whole, &name)};

    w.name = name.ptr;
    if (w.dir >= 0 && file_tree_status(w.dir, w.name, &w.status) == 0 &&
        (w.status.stx_mode == 0 || destination_read_bytes(&w, &bytes) == 0)) {
        int fd = S_ISREG(w.status.stx_mode) ? file_tree_open(w.dir, w.name) : -1;

        if (fd >= 0) {
            (void)!files_rights_read(fd, &rights);
            close(fd);
        }
        base_encode(out, path, base);
        state_file_add_text(out, buf_as_span(&rights.acl));
        state_file_add_number(out, w.status.stx_mode);
        state_file_add_number(out, w.status.stx_uid);
        state_file_add_number(out, w.status.stx_gid);
        state_file_add_text(out, buf_as_span(&bytes));
    }
    if (w.dir >= 0)
        close(w.dir);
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

        if (base.rest != BASE_RELEASED) /* after SIGHUP, it must not return */
            add_edit(d, path, base, &bytes);
    }
    return bytes.len > 0 ? state_file_update(destination_state(d), SAVED, buf_as_span(&bytes), e)
                         : saved_edits_forget(d, e);
}

struct saved_edit {
    struct files_rights rights; /* its mode has the type, and is 0 for a deletion */
    struct span acl, bytes;
};

/* Returns 0 or -errno. */
static int stage_edit(const struct destination *d, const struct saved_edit *edit)
{
    SCOPED(buf) target = {0};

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

static int write_edit(const struct destination *d, const char *path, const struct saved_edit *edit,
                      struct err *e)
{
    SCOPED(buf) whole = {0};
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
                        (struct mirror_end){dir, name.ptr}, e);
    (void)!files_remove(d->stage, d->name.ptr); /* the end of the change retries */
    if (dir >= 0)
        close(dir);
    return rc;
}

static struct saved_edit take_edit(struct reader *r)
{
    struct saved_edit edit = {.acl = state_file_take_text(r)};

    edit.rights.mode = (mode_t)state_file_take_number(r, UINT16_MAX);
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
        if (base_is_none(bases_get(edits, path)))
            add_edit(d, path, (struct base){0}, &bytes);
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
        if (is_edited || write_edit(d, path.ptr, &edit, &(struct err){0}) == 0)
            edits_hold_one(d, path.ptr, base);
    }
    return 0;
}

int saved_edits_forget(const struct destination *d, struct err *e)
{
    const struct state_dir state = destination_state(d);

    return state_file_may_exist(state, SAVED) ? state_file_remove(state, SAVED, e) : 0;
}
