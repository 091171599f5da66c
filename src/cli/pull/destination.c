/* The path that pull keeps up to date: see destination.h. */
#include "cli/pull/destination.h"

#include "base/num.h"
#include "cli/pull/written_names.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/file.h>
#include <unistd.h>

#define OPEN_DIRECTORY (O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC)
#define OLD            "old"

/* ---- marks ---- */

/* The line has a fixed size within one sector, and is overwritten in place. That takes one sync,
 * and needs no free space when a change is undone. */
enum { DIGITS = 20, AT_INODE = DIGITS + 1, AT_RELOAD = 2 * AT_INODE, MARKS_BYTES = AT_RELOAD + 2 };

static int read_marks(struct destination *d, struct err *e)
{
    char line[MARKS_BYTES + 1];
    ssize_t bytes = pread(d->marks_file, line, sizeof(line), 0);

    if (bytes <= 0)
        return bytes == 0 ? 0 : err_sys(e, errno, "read %s", d->marks_path.ptr);
    if (bytes != MARKS_BYTES || !num_u64(span_make(line, DIGITS), &d->marks.index) ||
        !num_u64(span_make(line + AT_INODE, DIGITS), &d->marks.unchecked_inode) ||
        !num_bool(span_make(line + AT_RELOAD, 1), &d->marks.reload_due))
        return err_set(e, ERR_MALFORMED, "%s is damaged; remove it, and reload the service",
                       d->marks_path.ptr);
    return 0;
}

int destination_mark(struct destination *d, struct destination_marks marks, struct err *e)
{
    char line[MARKS_BYTES + 1];

    if (marks.index == d->marks.index && marks.unchecked_inode == d->marks.unchecked_inode &&
        marks.reload_due == d->marks.reload_due)
        return 0;
    snprintf(line, sizeof(line), "%020" PRIu64 " %020" PRIu64 " %d\n", marks.index,
             marks.unchecked_inode, marks.reload_due);
    errno = ENOSPC; /* for a short write */
    if (pwrite(d->marks_file, line, MARKS_BYTES, 0) != MARKS_BYTES || fdatasync(d->marks_file) != 0)
        return err_sys(e, errno, "write %s", d->marks_path.ptr);
    d->marks = marks;
    return 0;
}

/* ---- a change ---- */

/* 0 if the name is missing. Returns false with errno set if that is not known. */
static bool read_inode(int dir, const char *name, uint64_t *inode)
{
    struct stat status;
    bool exists = fstatat(dir, name, &status, AT_SYMLINK_NOFOLLOW) == 0;

    *inode = exists ? status.st_ino : 0;
    return exists || errno == ENOENT;
}

int destination_stage(struct destination *d, struct files *files, struct err *e)
{
    int rc = destination_finish(d, e); /* the last attempt may have failed */

    if (rc == 0)
        rc = files_compare(files, d->parent, d->name.ptr, e);
    if (rc == 0)
        rc = written_names_check(d->work, buf_as_span(&files->paths), e);
    return rc == 0 && files->differ ? files_write(files, d->stage, d->name.ptr, e) : rc;
}

/* Files get a plain rename, which all file systems have and all watchers of files understand. */
static bool move_into_place(const struct destination *d, mode_t old_mode, bool keeps_old)
{
    const char *name = d->name.ptr;
    bool exchanges = S_ISDIR(old_mode);

    if (S_ISREG(old_mode) && keeps_old) {
        exchanges = linkat(d->parent, name, d->work, OLD, 0) != 0;
        if (fsync(d->work) != 0)
            return false;
    }
    return renameat2(d->stage, name, d->parent, name, exchanges ? RENAME_EXCHANGE : 0) == 0;
}

static int mark_and_move(struct destination *d, mode_t old_mode, bool unchecked, struct err *e)
{
    struct destination_marks before = d->marks, marks = d->marks;

    if (!unchecked)
        marks.reload_due = true;
    else if (!read_inode(d->stage, d->name.ptr, &marks.unchecked_inode))
        return err_sys(e, errno, "%s", d->staged_path.ptr);

    int rc = destination_mark(d, marks, e);

    if (rc != 0)
        return rc;
    if (move_into_place(d, old_mode, unchecked))
        return fsync(d->parent) == 0 ? 0 : err_sys(e, errno, "sync its directory");
    rc = err_sys(e, errno, "cannot be replaced");
    if (rc == -EBUSY || rc == -EXDEV || rc == -EINVAL || rc == -ENOSYS)
        err_add(e, "; " FILES_NOT_REPLACEABLE);
    if (destination_mark(d, before, NULL) != 0)
        err_add(e, "; a reload stays due");
    return rc;
}

int destination_replace(struct destination *d, const struct files *files, bool unchecked,
                        struct err *e)
{
    /* Looks again: somebody may have added a file while we wrote and checked. */
    struct files now = {.content = files->content, .access = files->access};
    int rc = files_compare(&now, d->parent, d->name.ptr, e);

    if (rc == 0)
        rc = written_names_check(d->work, buf_as_span(&now.paths), e);
    if (rc == 0)
        rc = written_names_store(d->work, now.content, buf_as_span(&now.paths), e);
    if (rc == 0)
        rc = mark_and_move(d, now.found[0].status.st_mode, unchecked, e);
    files_fini(&now);
    return rc;
}

int destination_accept(struct destination *d, const struct files *files, struct err *e)
{
    const struct destination_marks marks = {.index = d->marks.index,
                                            .reload_due = d->marks.reload_due ||
                                                          d->marks.unchecked_inode != 0};
    int rc = destination_mark(d, marks, e);

    return rc != 0 ? rc : written_names_store(d->work, files->content, SPAN(""), e);
}

/* The inode tells whether the unchecked content is in place, so this can be repeated. */
static bool restore(const struct destination *d)
{
    const char *name = d->name.ptr;
    uint64_t in_place, linked, exchanged;

    if (!read_inode(d->parent, name, &in_place) || !read_inode(d->work, OLD, &linked) ||
        !read_inode(d->stage, name, &exchanged))
        return false;
    if (in_place != d->marks.unchecked_inode)
        return true;
    if (linked != 0)
        return renameat(d->work, OLD, d->parent, name) == 0;
    return renameat2(d->parent, name, d->stage, name, exchanged != 0 ? RENAME_EXCHANGE : 0) == 0;
}

int destination_finish(struct destination *d, struct err *e)
{
    struct destination_marks marks = d->marks;

    if (marks.unchecked_inode != 0 && (!restore(d) || fsync(d->parent) != 0))
        return err_sys(e, errno, "restore the content from before the check");
    marks.unchecked_inode = 0;

    int rc = destination_mark(d, marks, e);

    if (rc != 0)
        return rc;
    rc = files_remove(d->work, OLD);
    if (rc == 0)
        rc = files_remove(d->stage, d->name.ptr);
    return rc != 0 ? err_sys(e, -rc, "remove %s", d->staged_path.ptr) : 0;
}

/* ---- opening ---- */

static void split_path(const char *path, struct buf *parent, struct buf *name)
{
    size_t end = strlen(path);

    while (end > 0 && path[end - 1] == '/')
        end--;

    const char *slash = memrchr(path, '/', end);
    size_t start = slash != NULL ? (size_t)(slash - path) + 1 : 0;

    buf_span(parent, start > 0 ? span_make(path, start) : SPAN("."));
    buf_add(name, path + start, end - start);
}

/* Sets the name and the parent, and `work` to the path of .NAME.copse. */
static int locate(struct destination *d, const char *path, struct buf *work, struct err *e)
{
    struct buf parent = {0};
    char absolute[PATH_MAX];
    int rc = 0;

    split_path(path, &parent, &d->name);

    const char *name = buf_cstr(&d->name);

    if (realpath(buf_cstr(&parent), absolute) != NULL)
        d->parent = open(absolute, OPEN_DIRECTORY);
    if (d->parent < 0)
        rc = err_sys(e, errno, "open the directory %s", parent.ptr);
    else if (strcmp(name, ".") == 0 || strcmp(name, "..") == 0 || name[0] == '\0')
        rc = err_set(e, ERR_USAGE, "give the name of the file or directory that pull replaces");
    else
        buf_printf(work, "%s/.%s.copse", absolute, name);
    buf_fini(&parent);
    return rc;
}

static int open_private_directory(int dir, const char *name)
{
    if (mkdirat(dir, name, S_IRWXU) != 0 && errno != EEXIST)
        return -1;
    return openat(dir, name, OPEN_DIRECTORY);
}

static int lock_state(struct destination *d, const char *work, struct err *e)
{
    struct stat status;

    d->work = open_private_directory(d->parent, strrchr(work, '/') + 1);
    if (d->work < 0 || fstat(d->work, &status) != 0)
        return err_sys(e, errno, "open %s", work);
    if (status.st_uid != geteuid() || (status.st_mode & (S_IRWXG | S_IRWXO)) != 0)
        return err_set(e, ERR_USAGE, "%s must belong to this user and have mode 700", work);
    d->stage = open_private_directory(d->work, "new");
    if (d->stage >= 0)
        d->marks_file = openat(d->work, "marks", O_RDWR | O_CREAT | O_NOFOLLOW | O_CLOEXEC, 0600);
    if (d->marks_file < 0 || fsync(d->work) != 0 || fsync(d->parent) != 0)
        return err_sys(e, errno, "write to %s", work);
    if (flock(d->marks_file, LOCK_EX | LOCK_NB) == 0)
        return 0;
    return errno == EWOULDBLOCK ? err_set(e, ERR_USAGE, "is locked by another pull")
                                : err_sys(e, errno, "lock %s", work);
}

static const struct destination closed = {.parent = -1, .work = -1, .stage = -1, .marks_file = -1};

int destination_open(struct destination *d, const char *path, struct err *e)
{
    struct buf work = {0};

    *d = closed;

    int rc = locate(d, path, &work, e);

    buf_printf(&d->staged_path, "%s/new/%s", buf_cstr(&work), buf_cstr(&d->name));
    buf_printf(&d->marks_path, "%s/marks", buf_cstr(&work));
    (void)buf_cstr(&d->staged_path);
    (void)buf_cstr(&d->marks_path);
    if (rc == 0)
        rc = lock_state(d, buf_cstr(&work), e);
    if (rc == 0)
        rc = read_marks(d, e);
    if (rc == 0)
        rc = destination_finish(d, e);
    if (rc != 0)
        destination_close(d);
    buf_fini(&work);
    return rc;
}

bool destination_is_open(const struct destination *d)
{
    struct stat opened, named;

    return d->marks_file >= 0 && fstat(d->marks_file, &opened) == 0 &&
           stat(d->marks_path.ptr, &named) == 0 && opened.st_dev == named.st_dev &&
           opened.st_ino == named.st_ino;
}

void destination_close(struct destination *d)
{
    const int fds[] = {d->parent, d->work, d->stage, d->marks_file};

    for (size_t i = 0; i < CP_COUNT(fds); i++) {
        if (fds[i] >= 0)
            close(fds[i]);
    }
    buf_fini(&d->name);
    buf_fini(&d->staged_path);
    buf_fini(&d->marks_path);
    *d = closed;
}
