/* Writes files that survive a crash. */
#include "cli/common/durable_file.h"

#include "base/buf.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <unistd.h>

int durable_file_write(int fd, struct span bytes)
{
    while (bytes.len > 0) {
        ssize_t written = write(fd, bytes.ptr, bytes.len);

        if (written < 0 && errno != EINTR)
            return -errno;
        if (written > 0)
            bytes = span_from(bytes, (size_t)written);
    }
    return 0;
}

int durable_file_close(int fd)
{
    int rc = fsync(fd) == 0 ? 0 : -errno;

    return close(fd) != 0 && rc == 0 ? -errno : rc;
}

int durable_file_replace(int dir, const char *path, struct span bytes)
{
    struct buf new_path = {0};

    buf_printf(&new_path, "%s.new", path);

    int fd = openat(dir, buf_cstr(&new_path), O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, 0666);
    int rc = fd < 0 ? -errno : durable_file_write(fd, bytes);

    if (rc == 0)
        rc = durable_file_close(fd);
    else if (fd >= 0)
        close(fd);
    if (rc == 0 && renameat(dir, buf_cstr(&new_path), dir, path) != 0)
        rc = -errno;
    buf_fini(&new_path);
    return rc;
}
