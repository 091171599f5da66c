#include "storage/disk/diskio.h"

#include "base/durable_file.h"
#include "base/mem.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#define LOOK_STEP_BYTES ((size_t)256 << 10)

static int system_open(void *ctx, const char *path, int flags, mode_t mode)
{
    (void)ctx;
    int fd = (int)TEMP_FAILURE_RETRY(open(path, flags | O_CLOEXEC, mode));
    return fd < 0 ? -errno : fd;
}

static int system_close(void *ctx, int fd)
{
    (void)ctx;
    return close(fd) < 0 && errno != EINTR ? -errno : 0;
}

static int system_pwrite(void *ctx, int fd, const void *bytes, size_t n, uint64_t at)
{
    (void)ctx;
    for (size_t done = 0; done < n;) {
        ssize_t k = pwrite(fd, (const char *)bytes + done, n - done, (off_t)(at + done));
        if (k < 0 && errno == EINTR)
            continue;
        if (k <= 0)
            return k < 0 ? -errno : -EIO;
        done += (size_t)k;
    }
    return 0;
}

static ssize_t system_pread(void *ctx, int fd, void *bytes, size_t n, uint64_t at)
{
    (void)ctx;
    size_t done = 0;
    while (done < n) {
        ssize_t k = pread(fd, (char *)bytes + done, n - done, (off_t)(at + done));
        if (k < 0 && errno == EINTR)
            continue;
        if (k < 0)
            return -errno;
        if (k == 0)
            break;
        done += (size_t)k;
    }
    return (ssize_t)done;
}

static int system_allocate(void *ctx, int fd, uint64_t bytes)
{
    static const char zeros[65536] = {0};
    struct stat st;
    if (fstat(fd, &st) < 0)
        return -errno;
    uint64_t at = (uint64_t)st.st_size;
    if (at >= bytes)
        return 0;
    int err;
    do
        err = posix_fallocate(fd, st.st_size, (off_t)(bytes - at));
    while (err == EINTR);
    if (err != 0)
        return -err;
    /* Space that is reserved only is marked "unwritten" by the file system, and the first sync of
     * each piece has to change that mark too: written zeros make the later one a pure data write.
     */
    while (at < bytes) {
        size_t n = bytes - at < sizeof(zeros) ? (size_t)(bytes - at) : sizeof(zeros);
        int rv = system_pwrite(ctx, fd, zeros, n, at);
        if (rv < 0)
            return rv;
        at += n;
    }
    return 0;
}

static int system_truncate(void *ctx, int fd, uint64_t bytes)
{
    (void)ctx;
    return TEMP_FAILURE_RETRY(ftruncate(fd, (off_t)bytes)) < 0 ? -errno : 0;
}

static int system_size(void *ctx, int fd, uint64_t *bytes)
{
    (void)ctx;
    struct stat st;
    if (fstat(fd, &st) < 0)
        return -errno;
    *bytes = (uint64_t)st.st_size;
    return 0;
}

static int system_datasync(void *ctx, int fd)
{
    (void)ctx;
    /* Not repeated, not even on EINTR: a second call may report success for pages the first one
     * gave up. */
    return fdatasync(fd) < 0 ? -errno : 0;
}

static int system_push(void *ctx, int fd, uint64_t at, uint64_t n)
{
    (void)ctx;
    int rv = sync_file_range(fd, (off_t)at, (off_t)n,
                             SYNC_FILE_RANGE_WAIT_BEFORE | SYNC_FILE_RANGE_WRITE |
                                 SYNC_FILE_RANGE_WAIT_AFTER);
    /* A kernel without the call leaves all the work to datasync, and the errors too. */
    return rv < 0 && errno != ENOSYS ? -errno : 0;
}

static int system_rename(void *ctx, const char *from, const char *to)
{
    (void)ctx;
    return rename(from, to) < 0 ? -errno : 0;
}

static int system_unlink(void *ctx, const char *path)
{
    (void)ctx;
    return unlink(path) < 0 ? -errno : 0;
}

static int system_sync_dir(void *ctx, const char *dir)
{
    int fd = system_open(ctx, dir, O_RDONLY | O_DIRECTORY, 0);
    if (fd < 0)
        return fd;
    int rv = fsync(fd) < 0 ? -errno : 0;
    int closed = system_close(ctx, fd);
    return rv < 0 ? rv : closed;
}

static int system_list(void *ctx, const char *dir, int (*each)(void *arg, const char *name),
                       void *arg)
{
    (void)ctx;
    DIR *d = opendir(dir);
    if (d == NULL)
        return -errno;
    int rv = 0;
    while (rv == 0) {
        errno = 0;
        struct dirent *ent = readdir(d);
        if (ent == NULL) {
            rv = -errno;
            break;
        }
        if (strcmp(ent->d_name, ".") != 0 && strcmp(ent->d_name, "..") != 0)
            rv = each(arg, ent->d_name);
    }
    closedir(d);
    return rv;
}

const struct diskio diskio_system = {
    .open = system_open,
    .close = system_close,
    .pwrite = system_pwrite,
    .pread = system_pread,
    .allocate = system_allocate,
    .truncate = system_truncate,
    .size = system_size,
    .datasync = system_datasync,
    .push = system_push,
    .rename = system_rename,
    .unlink = system_unlink,
    .sync_dir = system_sync_dir,
    .list = system_list,
};

bool diskio_is_unsupported(int code)
{
    return code == -EINVAL || code == -EOPNOTSUPP || code == -ENOSYS || code == -ENOLCK;
}

static int explain_sync(int rv, const char *what, const char *path, struct err *e)
{
    if (diskio_is_unsupported(rv))
        return err_set(e, rv,
                       "sync %s %s: %s; this file system cannot make new files durable: put "
                       "the data on a local disk",
                       what, path, strerror(-rv));
    return rv < 0 ? err_sys(e, -rv, "sync %s %s", what, path) : 0;
}

int diskio_sync_dir(const struct diskio *io, const char *dir, struct err *e)
{
    return explain_sync(io->sync_dir(io->ctx, dir), "directory", dir, e);
}

int diskio_sync_parent(const char *path, struct err *e)
{
    return explain_sync(durable_file_sync_parent(AT_FDCWD, path), "the directory of", path, e);
}

static bool all_zero(const uint8_t *p, size_t n)
{
    return n == 0 || (p[0] == 0 && memcmp(p, p + 1, n - 1) == 0);
}

int diskio_find_end(const struct diskio *io, int fd, uint64_t at, uint64_t *end)
{
    uint8_t *piece = mem_alloc(LOOK_STEP_BYTES);
    ssize_t k;
    *end = at;
    do {
        k = io->pread(io->ctx, fd, piece, LOOK_STEP_BYTES, at);
        if (k > 0 && !all_zero(piece, (size_t)k)) {
            size_t n = (size_t)k;
            while (piece[n - 1] == 0)
                n--;
            *end = at + n;
        }
        at += k > 0 ? (uint64_t)k : 0;
    } while (k == (ssize_t)LOOK_STEP_BYTES);
    mem_free(piece);
    return k < 0 ? (int)k : 0;
}
