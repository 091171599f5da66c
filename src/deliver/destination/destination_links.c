/* Puts hard links to the files of others, and to the edits that stay, into the stage. So an
 * exchange leaves them where they are. */
#include "base/mem.h"
#include "deliver/destination/destination_priv.h"

#include <errno.h>
#include <fcntl.h>
#include <unistd.h>

/* A directory has no second link. An empty one is made anew, but a copy of any other would be lost
 * to a mount or a program in it. */
static bool copy_empty_directory(const struct file_walk *w, int dir, const char *name)
{
    SCOPED(files_rights) rights = {0};
    SCOPED(buf) names = {0};
    int from = file_tree_is_mount(&w->status) ? -1 : file_tree_open(w->dir, w->name);
    bool is_empty = from >= 0 && file_tree_list(from, &names) == 0 && names.len == 0;
    int to = is_empty && mkdirat(dir, name, S_IRWXU) == 0 ? file_tree_open(dir, name) : -1;
    bool good = to >= 0 && files_rights_read(from, &rights) == 0 &&
                files_rights_set(to, &rights, NULL) == 0;

    if (from >= 0)
        close(from);
    if (to >= 0)
        close(to);
    return good;
}

static bool link_entry(const struct file_walk *w, int dir, const char *name)
{
    return S_ISDIR(w->status.stx_mode) ? copy_empty_directory(w, dir, name)
                                       : linkat(w->dir, w->name, dir, name, 0) == 0;
}

/* Whether the stage has the file in place at `path` already, or nothing if nothing is wanted. */
static bool is_staged(const struct destination *d, const char *path, bool wants_nothing)
{
    SCOPED(buf) whole = {0};
    struct statx staged, in_place;

    destination_add_path(&whole, d, span_of(path));
    if (file_tree_status(d->stage, buf_cstr(&whole), &staged) != 0)
        return false;
    if (staged.stx_mode == 0)
        return wants_nothing;
    return file_tree_status(d->parent, whole.ptr, &in_place) == 0 &&
           file_tree_is_same(&staged, &in_place);
}

/* Replaces what the stage has at `path` by a link to the entry of `w`, or with NULL by nothing.
 * A link that is right stays, or a crash during an undo would leave the old directory without it.
 */
static bool link_to_stage(const struct destination *d, const char *path, const struct file_walk *w)
{
    if (is_staged(d, path, w == NULL))
        return true;

    char *whole = mem_printf("%s/%s", d->name.ptr, path);
    struct span name = span_of(whole);
    int dir = file_tree_open_directory_of(d->stage, &name);
    /* Before an undo, the stage is the old directory, and may have files that are nowhere else. */
    bool is_free = dir >= 0 && (w != NULL && S_ISDIR(w->status.stx_mode)
                                    ? unlinkat(dir, name.ptr, AT_REMOVEDIR) == 0 || errno == ENOENT
                                    : files_remove(dir, name.ptr) == 0);
    bool good = is_free && (w == NULL || link_entry(w, dir, name.ptr));

    if (dir >= 0)
        close(dir);
    mem_free(whole);
    return good;
}

static bool has_staged_directory(const struct destination *d, const struct file_walk *w)
{
    int bytes = (int)(w->path.len - strlen(w->name));
    char *whole = mem_printf("%s/%.*s.", d->name.ptr, bytes, w->path.ptr);
    struct statx status;
    bool exists = file_tree_status(d->stage, whole, &status) == 0 && S_ISDIR(status.stx_mode);

    mem_free(whole);
    return exists;
}

/* Once for each directory, because there can be thousands of links. One that is closed to us only
 * clears `can_exchange`. */
static int sync_stage(const struct destination *d, bool *can_exchange, struct err *e)
{
    struct file_walk w;
    int errnum = 0;

    file_walk_begin(&w, d->stage, d->name.ptr);
    while (file_walk_next(&w)) {
        if (!S_ISDIR(w.status.stx_mode))
            continue;

        int dir = file_tree_open(w.dir, w.name);

        if (dir < 0 && errno == EACCES)
            *can_exchange = false;
        else if (dir < 0 || !file_tree_sync(dir))
            errnum = errno;
        if (dir >= 0)
            close(dir);
    }
    if (file_walk_end(&w, 0, NULL) != 0)
        *can_exchange = false;
    return errnum == 0 ? 0 : err_sys(e, errnum, "sync %s", d->staged_path.ptr);
}

int destination_link_others(struct destination *d, const struct round_plan *plan,
                            bool *can_exchange, struct buf *unlinked, struct err *e)
{
    const struct mirror_scope scope = destination_scope(d, plan);
    struct file_walk w;

    /* Before an undo, the stage may have the file of an edit that has been deleted since. */
    for (const struct round_step *s = plan != NULL ? plan_top(plan) : NULL; s != NULL;) {
        bool is_edit = s->action == PLAN_KEEP_EDIT;

        if (is_edit && !link_to_stage(d, s->entry.path.ptr, NULL) && unlinked->len == 0)
            buf_span(unlinked, s->entry.path);
        s = is_edit ? path_entry_after(s) : path_entry_next(s);
    }
    file_walk_begin(&w, d->parent, d->name.ptr);
    while (file_walk_next(&w)) {
        if (!mirror_skips(&scope, buf_as_span(&w.path)))
            continue;
        w.descends = false;
        if ((ignored_has(&d->ignored, w.path.ptr) || !has_staged_directory(d, &w) ||
             !link_to_stage(d, w.path.ptr, &w)) &&
            unlinked->len == 0)
            buf_span(unlinked, buf_as_span(&w.path));
    }
    *can_exchange = file_walk_end(&w, 0, NULL) == 0 && unlinked->len == 0;
    return sync_stage(d, can_exchange, e);
}

/* What stays by mistake is not lost: the end of the change moves it back. */
void destination_unlink_others(const struct destination *d)
{
    struct file_walk w;

    file_walk_begin(&w, d->stage, d->name.ptr);
    while (file_walk_next(&w)) {
        const struct span path = buf_as_span(&w.path);
        struct statx now;

        if (w.depth == 0 || ledger_get(&d->ledger, path).owner != OWNER_OTHERS ||
            file_tree_status_below(d->parent, d->name.ptr, path, &now) != 0)
            continue;
        if (S_ISDIR(now.stx_mode) && unlinkat(w.dir, w.name, AT_REMOVEDIR) == 0)
            w.descends = false;
        else if (file_tree_is_same(&now, &w.status))
            (void)unlinkat(w.dir, w.name, 0);
    }
    (void)!file_walk_end(&w, 0, NULL);
}
