#include "storage/disk/small_file.h"

#include "base/buf.h"
#include "storage/disk/diskio.h"

#include <errno.h>
#include <fcntl.h>

int small_file_write(const char *dir, const char *name, struct span text, struct err *e)
{
    struct buf path = {0};
    buf_printf(&path, "%s/%s", dir, name);
    int fd = diskio_system.open(NULL, buf_cstr(&path), O_WRONLY | O_CREAT | O_TRUNC, 0600);
    int rv = fd < 0 ? fd : diskio_system.pwrite(NULL, fd, text.ptr, text.len, 0);
    if (rv == 0)
        rv = diskio_system.datasync(NULL, fd);
    if (fd >= 0) {
        int closed = diskio_system.close(NULL, fd);
        rv = rv == 0 ? closed : rv;
    }
    if (rv == 0)
        rv = diskio_system.sync_dir(NULL, dir);
    if (rv < 0)
        err_sys(e, -rv, "write %s", buf_cstr(&path));
    buf_fini(&path);
    return rv;
}

int small_file_remove(const char *dir, const char *name, struct err *e)
{
    struct buf path = {0};
    buf_printf(&path, "%s/%s", dir, name);
    int rv = diskio_system.unlink(NULL, buf_cstr(&path));
    if (rv == 0)
        rv = diskio_system.sync_dir(NULL, dir);
    else if (rv == -ENOENT)
        rv = 0;
    if (rv < 0)
        err_sys(e, -rv, "remove %s", buf_cstr(&path));
    buf_fini(&path);
    return rv;
}
