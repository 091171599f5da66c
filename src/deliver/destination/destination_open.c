/* Finds and locks the state of a destination: see destination.h. */
#include "deliver/destination/destination_priv.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdlib.h>
#include <sys/file.h>
#include <unistd.h>

#define OPEN_DIRECTORY (O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC)
#define NOT_PRIVATE    ((mode_t)(S_IRWXG | S_IRWXO))

/* Kubernetes opens all directories of a volume to a group. We close ours again, but trust none that
 * everybody could write to. */
int destination_keep_private(int dir, const char *path, struct err *e)
{
    struct stat status;

    if (fstat(dir, &status) != 0)
        return err_sys(e, errno, "open %s", path);
    if (status.st_uid != geteuid() || (status.st_mode & S_IWOTH) != 0)
        return err_set(e, ERR_USAGE, "%s must belong to this user and have mode 700", path);
    if ((status.st_mode & NOT_PRIVATE) != 0 &&
        fchmod(dir, status.st_mode & ALLPERMS & ~NOT_PRIVATE) != 0)
        return err_sys(e, errno, "set mode 700 for %s", path);
    return 0;
}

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

static void set_path(struct buf *path, const char *parent, const char *name, const char *below)
{
    buf_printf(path, "%s/.%s.copse%s", strcmp(parent, "/") == 0 ? "" : parent, name, below);
    (void)buf_cstr(path);
}

/* Sets the name, the parent and the paths. */
static int locate(struct destination *d, const char *path, struct err *e)
{
    struct buf parent = {0};
    char absolute[PATH_MAX];
    int rc = 0;

    split_path(path, &parent, &d->name);

    const char *name = buf_cstr(&d->name);

    if (realpath(buf_cstr(&parent), absolute) != NULL)
        d->parent = open(absolute, OPEN_DIRECTORY);
    if (d->parent < 0) {
        rc = err_sys(e, errno, "open the directory %s", parent.ptr);
    } else if (strcmp(name, ".") == 0 || strcmp(name, "..") == 0 || name[0] == '\0') {
        rc = err_set(e, ERR_USAGE, "give the name of the file or directory that pull replaces");
    } else {
        set_path(&d->work_path, absolute, name, "");
        set_path(&d->marks_path, absolute, name, "/marks");
        set_path(&d->given_marks_path, parent.ptr, name, "/marks");
        buf_printf(&d->staged_path, "%s/new/%s", d->work_path.ptr, name);
        (void)buf_cstr(&d->staged_path);
    }
    buf_fini(&parent);
    return rc;
}

static int open_private_directory(int dir, const char *name, const char *path, int *fd,
                                  struct err *e)
{
    if (mkdirat(dir, name, S_IRWXU) == 0 || errno == EEXIST)
        *fd = openat(dir, name, OPEN_DIRECTORY);
    return *fd < 0 ? err_sys(e, errno, "open %s", path) : destination_keep_private(*fd, path, e);
}

static int lock_state(struct destination *d, struct err *e)
{
    const char *work = d->work_path.ptr;
    int rc = open_private_directory(d->parent, strrchr(work, '/') + 1, work, &d->work, e);

    if (rc == 0)
        rc = open_private_directory(d->work, "new", work, &d->stage, e);
    if (rc != 0)
        return rc;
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
    *d = closed;

    int rc = locate(d, path, e);

    if (rc == 0)
        rc = lock_state(d, e);
    if (rc == 0)
        rc = destination_read_marks(d, e);
    if (rc == 0)
        rc = destination_finish(d, e);
    if (rc != 0)
        destination_close(d);
    return rc;
}

static bool leads_to(const char *path, int fd)
{
    struct stat opened, named;

    return fstat(fd, &opened) == 0 && stat(path, &named) == 0 && opened.st_dev == named.st_dev &&
           opened.st_ino == named.st_ino;
}

bool destination_is_open(const struct destination *d)
{
    return d->name.ptr != NULL && leads_to(d->marks_path.ptr, d->marks_file) &&
           leads_to(d->given_marks_path.ptr, d->marks_file);
}

void destination_close(struct destination *d)
{
    const int fds[] = {d->parent, d->work, d->stage, d->marks_file};

    for (size_t i = 0; i < CP_COUNT(fds); i++) {
        if (d->name.ptr != NULL && fds[i] >= 0)
            close(fds[i]);
    }
    buf_fini(&d->name);
    buf_fini(&d->work_path);
    buf_fini(&d->staged_path);
    buf_fini(&d->marks_path);
    buf_fini(&d->given_marks_path);
    *d = closed;
}
