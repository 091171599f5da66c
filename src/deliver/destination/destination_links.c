/* Puts links to the files of others and to the held edits into the stage: symbolic ones for a check
 * of the staged files, and hard ones for an exchange. */
#include "base/mem.h"
#include "deliver/destination/destination_priv.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <unistd.h>

/* ---- a check of the staged files ---- */

/* Replaces what the stage has at `path` by a symbolic link to the file in place, or by nothing if
 * the loan `ends`. A link is repeated as it is, so that a relative one leads to a staged file.
 * Returns 0 or -errno. */
static int lend(const struct destination *d, const char *path, bool ends)
{
    char *whole = mem_printf("%s/%s", d->name.ptr, path), target[PATH_MAX] = "";
    struct span name = span_of(whole);
    struct statx status;
    int dir = file_tree_open_directory_of(d->stage, &name);
    int rc = dir < 0 ? -errno : files_remove(dir, name.ptr);

    if (rc == 0 && !ends && (rc = file_tree_status(d->parent, whole, &status)) == 0 &&
        status.stx_mode != 0) {
        if (readlinkat(d->parent, whole, target, sizeof(target) - 1) < 0)
            snprintf(target, sizeof(target), "%s/%s", d->path.ptr, path);
        rc = symlinkat(target, dir, name.ptr) == 0 ? 0 : -errno;
    }
    if (dir >= 0)
        close(dir);
    mem_free(whole);
    return rc;
}

static int lend_all(const struct destination *d, bool ends)
{
    const char *path;
    json_t *unused;
    int rc = 0;

    for (size_t at = 0; rc == 0 && at < d->others.len; at += strlen(d->others.ptr + at) + 1)
        rc = lend(d, d->others.ptr + at, ends);
    json_object_foreach(d->spared.held, path, unused)
    {
        rc = rc == 0 ? lend(d, path, ends) : rc;
    }
    return rc;
}

int destination_lend(const struct destination *d, struct err *e)
{
    int rc = lend_all(d, false);

    return rc == 0 ? 0 : err_sys(e, -rc, "show the files of others to the check");
}

/* The directories that were made only for a link have private rights, so they must not be taken for
 * content. */
static void remove_lent_directories(const struct destination *d, const struct tree_node *content,
                                    const char *path)
{
    char *whole = mem_printf("%s/%s", d->name.ptr, path), *below = whole + d->name.len + 1;

    for (char *slash = strrchr(below, '/'); slash != NULL; slash = strrchr(below, '/')) {
        *slash = '\0';
        if (content_find(content, span_of(below)) != NULL ||
            unlinkat(d->stage, whole, AT_REMOVEDIR) != 0)
            break;
    }
    mem_free(whole);
}

/* A link that stays does no harm, because the mirror skips what is spared. */
void destination_end_loan(const struct destination *d, const struct tree_node *content)
{
    const char *path;
    json_t *unused;

    (void)lend_all(d, true);
    for (size_t at = 0; at < d->others.len; at += strlen(d->others.ptr + at) + 1)
        remove_lent_directories(d, content, d->others.ptr + at);
    json_object_foreach(d->spared.held, path, unused)
    {
        remove_lent_directories(d, content, path);
    }
}

/* ---- an exchange ---- */

/* A directory has no second link. An empty one is made anew, but a copy of any other would be lost
 * to a mount or a program in it. */
static bool copy_empty_directory(const struct file_walk *w, int dir, const char *name)
{
    if (file_tree_is_mount(&w->status) ||
        spared_share_of(NULL, w->dir, w->name, w->path.ptr) != SPARED_EMPTY)
        return false;

    SCOPED(files_rights) rights = {0};
    int from = file_tree_open(w->dir, w->name);
    int to = from >= 0 && mkdirat(dir, name, S_IRWXU) == 0 ? file_tree_open(dir, name) : -1;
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

    destination_add_path(&whole, d, path);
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

int destination_link_spared(struct destination *d, bool *can_exchange, struct err *e)
{
    struct file_walk w;
    const char *path;
    json_t *unused;

    json_object_foreach(d->spared.held, path, unused)
    {
        if (!link_to_stage(d, path, NULL) && d->unlinked.len == 0)
            buf_span(&d->unlinked, span_of(path));
    }
    file_walk_begin(&w, d->parent, d->name.ptr);
    while (file_walk_next(&w)) {
        if (!spared_has(&d->spared, w.path.ptr))
            continue;
        w.descends = false;
        if ((spared_is_expected(&d->spared, w.path.ptr) || !has_staged_directory(d, &w) ||
             !link_to_stage(d, w.path.ptr, &w)) &&
            d->unlinked.len == 0)
            buf_span(&d->unlinked, buf_as_span(&w.path));
    }
    *can_exchange = file_walk_end(&w, 0, NULL) == 0 && d->unlinked.len == 0;
    return sync_stage(d, can_exchange, e);
}

/* What stays by mistake is not lost: the end of the change moves it back. */
void destination_unlink_spared(const struct destination *d)
{
    struct file_walk w;

    file_walk_begin(&w, d->stage, d->name.ptr);
    while (file_walk_next(&w)) {
        if (w.depth == 0 || json_object_get(d->spared.written, w.path.ptr) != NULL)
            continue;

        char *whole = mem_printf("%s/%s", d->name.ptr, w.path.ptr);
        struct statx now;
        bool is_seen = file_tree_status(d->parent, whole, &now) == 0;

        if (is_seen && S_ISDIR(now.stx_mode) && unlinkat(w.dir, w.name, AT_REMOVEDIR) == 0)
            w.descends = false;
        else if (is_seen && file_tree_is_same(&now, &w.status))
            (void)unlinkat(w.dir, w.name, 0);
        mem_free(whole);
    }
    (void)!file_walk_end(&w, 0, NULL);
}
