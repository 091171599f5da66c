/* For LD_PRELOAD: a frozen file system. While the file exists that HOLD_SYNCS names, no call
 * returns that writes to a data directory. A call that waits creates the file that HELD names.
 * With HOLD_NO_WRITES, pwrite goes on, so that it is the sync after it that waits. */
#include <fcntl.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <unistd.h>

static void hold(void)
{
    const char *path = getenv("HOLD_SYNCS"), *held = getenv("HELD");

    while (path != NULL && access(path, F_OK) == 0) {
        if (held != NULL)
            (void)mknod(held, S_IFREG | 0600, 0);
        usleep(50000);
    }
}

int fdatasync(int fildes)
{
    hold();
    return (int)syscall(SYS_fdatasync, fildes);
}

int mkdir(const char *path, mode_t mode)
{
    hold();
    return mkdirat(AT_FDCWD, path, mode);
}

ssize_t pwrite(int fd, const void *buf, size_t n, off_t offset)
{
    if (getenv("HOLD_NO_WRITES") == NULL)
        hold();
    return syscall(SYS_pwrite64, fd, buf, n, offset);
}
