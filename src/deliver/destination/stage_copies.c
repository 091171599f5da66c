/* Shows a check of the staged files the edits and the files of others that will stay. It gets
 * copies, because a check such as postmap writes beside the files that it reads. */
#include "base/file.h"
#include "base/num.h"
#include "client/terminal/preview.h"
#include "deliver/destination/destination_priv.h"
#include "deliver/destination/stage.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <unistd.h>

#define FILE_MIN_BYTES 4096

struct copier {
    struct buf path; /* of the file in place; absolute */
    uint64_t left_bytes;
};

/* One name in the directory in place, and in that of the stage. */
struct copy_place {
    int from, to;
    const char *name;
    size_t depth; /* of the directory; 0 is the top */
};

static int copy_entry(struct copier *c, struct copy_place at);

/* A link is repeated as it is, so that a relative one leads to a staged file. One that leaves the
 * destination must start from its place there. */
static int copy_link(const struct copier *c, struct copy_place at)
{
    SCOPED(buf) target = {0}, whole = {0};
    int rc = file_tree_read(at.from, at.name, S_IFLNK, 0, &target);
    size_t steps_up = 0;

    while (span_starts(span_from(buf_as_span(&target), steps_up * strlen("../")), SPAN("../")))
        steps_up++;
    if (steps_up > at.depth)
        buf_add(&whole, c->path.ptr, c->path.len - strlen(at.name));
    buf_span(&whole, buf_as_span(&target));
    return rc == 0 && symlinkat(buf_cstr(&whole), at.to, at.name) != 0 ? -errno : rc;
}

static int copy_children(struct copier *c, int from, int to, size_t depth)
{
    const size_t path_bytes = c->path.len;
    SCOPED(buf) names = {0};
    int rc = file_tree_list(from, &names);

    for (struct span rest = buf_as_span(&names); rc == 0 && rest.len > 0;) {
        const char *name = span_cut(&rest, '\0').ptr;

        buf_printf(&c->path, "/%s", name);
        rc = copy_entry(c, (struct copy_place){from, to, name, depth});
        c->path.len = path_bytes;
    }
    return rc;
}

/* A check may look at the owner, the mode and the time, so the copy gets them as far as we can. */
static int copy_open(struct copier *c, struct copy_place at, int from, const struct statx *status)
{
    const struct timespec times[] = {{.tv_nsec = UTIME_OMIT},
                                     {status->stx_mtime.tv_sec, status->stx_mtime.tv_nsec}};
    SCOPED(buf) bytes = {0};
    int to, rc;

    if (S_ISDIR(status->stx_mode)) {
        to = mkdirat(at.to, at.name, S_IRWXU) == 0 ? file_tree_open(at.to, at.name) : -1;
        rc = to < 0 ? -errno : copy_children(c, from, to, at.depth + 1);
    } else {
        to = openat(at.to, at.name, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, S_IRUSR | S_IWUSR);
        rc = to < 0 ? -errno : file_read_fd(from, (size_t)STAGE_COPIES_MAX_MIB << 20, &bytes);
        rc = rc == 0 ? file_write_fd(to, buf_as_span(&bytes)) : rc;
    }
    if (to < 0)
        return rc;

    bool has_owner = fchown(to, status->stx_uid, status->stx_gid) == 0;

    (void)fchmod(to, (status->stx_mode & ACCESSPERMS) | (has_owner ? 0 : S_IRUSR));
    (void)futimens(to, times);
    close(to);
    return rc;
}

/* Returns 0 or -errno. What cannot be copied gets a symbolic link. */
static int copy_entry(struct copier *c, struct copy_place at)
{
    struct statx status;
    int rc = file_tree_status(at.from, at.name, &status);

    if (rc != 0 || status.stx_mode == 0)
        return rc;
    if (S_ISLNK(status.stx_mode))
        return copy_link(c, at);

    const uint64_t bytes = num_max(status.stx_size, FILE_MIN_BYTES);
    bool fits = (S_ISREG(status.stx_mode) || S_ISDIR(status.stx_mode)) &&
                !file_tree_is_mount(&status) && bytes <= c->left_bytes &&
                at.depth < FILES_DEPTH_MAX;
    int from = fits ? file_tree_open(at.from, at.name) : -1;

    if (from >= 0) {
        c->left_bytes -= bytes;
        rc = copy_open(c, at, from, &status);
        close(from);
        if (rc == 0)
            return 0;
        if (rc == -ENOSPC || rc == -EDQUOT)
            c->left_bytes = 0;
        (void)!files_remove(at.to, at.name); /* if this fails, so does the next step */
    }
    return symlinkat(buf_cstr(&c->path), at.to, at.name) == 0 ? 0 : -errno;
}

static bool is_shown(const struct round_step *step)
{
    return step->found != NULL && (step->is_added || step->action == PLAN_KEEP_EDIT);
}

/* Returns 0 or -errno. */
static int copy_step(const struct destination *d, struct copier *c, const struct round_step *step)
{
    SCOPED(file_place) from = {0};
    SCOPED(buf) whole = {0};
    int rc = file_place_open(&from, d->parent, d->name.ptr, step->entry.path);

    if (rc != 0)
        return rc == -ENOENT ? 0 : rc;
    destination_add_path(&whole, d, step->entry.path);

    struct span name = span_of(buf_cstr(&whole));
    int to = file_tree_open_directory_of(d->stage, &name);

    if (to < 0)
        return -errno;
    buf_clear(&c->path);
    buf_printf(&c->path, "%s/%s", d->path.ptr, step->entry.path.ptr);
    rc = copy_entry(c, (struct copy_place){from.dir, to, from.name, step->entry.depth - 1});
    close(to);
    return rc;
}

int stage_add_copies(const struct destination *d, const struct round_plan *plan, struct err *e)
{
    struct copier c = {.left_bytes = (uint64_t)STAGE_COPIES_MAX_MIB << 20};
    const struct round_step *step = path_entry_next(plan_top(plan));
    int rc = 0;

    while (rc == 0 && step != NULL) {
        rc = is_shown(step) ? copy_step(d, &c, step) : 0;
        step = is_shown(step) ? path_entry_after(step) : path_entry_next(step);
    }
    buf_fini(&c.path);
    return rc == 0 ? 0 : err_sys(e, -rc, "show the files of others to the check");
}

static bool has_same_time(const struct statx *a, const struct statx *b)
{
    return a->stx_mtime.tv_sec == b->stx_mtime.tv_sec &&
           a->stx_mtime.tv_nsec == b->stx_mtime.tv_nsec;
}

/* Otherwise a file that the check builds from a delivered one would go stale in silence. */
static void warn_if_written(const struct destination *d, const struct round_step *step,
                            const struct file_place *copy)
{
    struct statx staged, live;
    SCOPED(buf) name = {0};

    if (!S_ISREG(plan_found_type(step)) || file_tree_status(copy->dir, copy->name, &staged) != 0 ||
        !S_ISREG(staged.stx_mode) || has_same_time(&staged, &step->found->status) ||
        file_tree_status_below(d->parent, d->name.ptr, step->entry.path, &live) != 0 ||
        has_same_time(&staged, &live))
        return;
    preview_text(&name, step->entry.path);
    fprintf(stderr,
            "Warning: %s: the check has written only to its copy of %s. To update that file, build "
            "it with --reload\n",
            d->path.ptr, buf_cstr(&name));
}

/* The directories that were made only for a copy go too. What stays does no harm, because a link
 * replaces it before an exchange, and a mirror skips it. */
void stage_remove_copies(const struct destination *d, const struct round_plan *plan)
{
    for (const struct round_step *step = path_entry_next(plan_top(plan)); step != NULL;) {
        const struct round_step *parent = path_entry_parent(step);
        SCOPED(file_place) place = {0};

        if ((is_shown(step) || step->action == PLAN_LEAVE) && plan_stages(parent) &&
            file_place_open(&place, d->stage, d->name.ptr, step->entry.path) == 0) {
            if (is_shown(step))
                warn_if_written(d, step, &place);
            (void)!files_remove(place.dir, place.name);
        }
        step = plan_stages(step) ? path_entry_next(step) : path_entry_after(step);
    }
}
