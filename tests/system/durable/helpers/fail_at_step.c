/* For LD_PRELOAD: counts the calls by which the program changes the disk. Call number STEP fails
 * with STEP_ERRNO, or kills the process if that is 0. It prints `step: CALL PATH` first. If STEPS
 * is set, only the calls count whose `CALL PATH` matches that shell pattern.
 *
 * strace can fail calls too, but it counts them for each thread, so the first sync of a start would
 * hide the first sync of every other thread.
 *
 * With PLAIN_FILE_SYSTEM=1 there are no hard links and no flags for a rename, as on some FUSE. */
#include <errno.h>
#include <fcntl.h>
#include <fnmatch.h>
#include <limits.h>
#include <signal.h>
#include <stdatomic.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/syscall.h>
#include <unistd.h>

static long failing_step;
static int failing_errno;
static const char *steps;
static bool is_plain;

static long number_of(const char *name)
{
    const char *text = getenv(name);

    return text != NULL ? strtol(text, NULL, 10) : 0;
}

__attribute__((constructor)) static void read_settings(void)
{
    failing_step = number_of("STEP");
    failing_errno = (int)number_of("STEP_ERRNO");
    steps = getenv("STEPS");
    is_plain = number_of("PLAIN_FILE_SYSTEM") != 0;
    unsetenv("LD_PRELOAD"); /* not for the commands that the program runs */
}

/* The call is for `name` in the directory `fd`, or for `fd` itself if `name` is NULL. */
static bool fails(const char *call, int fd, const char *name)
{
    static atomic_long step;
    char link[32] = "/proc/self/cwd", path[PATH_MAX] = "", text[3 * PATH_MAX];

    if (fd != AT_FDCWD)
        snprintf(link, sizeof(link), "/proc/self/fd/%d", fd);
    if (name != NULL && name[0] == '/')
        name++;
    else if ((fd >= 0 && fd <= STDERR_FILENO) || readlink(link, path, sizeof(path) - 1) < 0 ||
             path[0] != '/' || fnmatch("* (deleted)", path, 0) == 0)
        return false; /* messages, sockets, pipes and files in memory */
    snprintf(text, sizeof(text), "%s %s%s%s", call, path, name != NULL ? "/" : "",
             name != NULL ? name : "");
    if ((steps != NULL && fnmatch(steps, text, 0) != 0) || ++step != failing_step)
        return false;
    dprintf(STDERR_FILENO, "step: %s\n", text);
    if (failing_errno == 0)
        raise(SIGKILL);
    errno = failing_errno;
    return true;
}

static bool is_missing(int errnum)
{
    if (is_plain)
        errno = errnum;
    return is_plain;
}

ssize_t write(int fd, const void *bytes, size_t n)
{
    return fails("write", fd, NULL) ? -1 : syscall(SYS_write, fd, bytes, n);
}

ssize_t pwrite(int fd, const void *bytes, size_t n, off_t at)
{
    return fails("pwrite64", fd, NULL) ? -1 : syscall(SYS_pwrite64, fd, bytes, n, at);
}

int posix_fallocate(int fd, off_t at, off_t n)
{
    return fails("fallocate", fd, NULL) || syscall(SYS_fallocate, fd, 0, at, n) != 0 ? errno : 0;
}

int fsync(int fd)
{
    return fails("fsync", fd, NULL) ? -1 : (int)syscall(SYS_fsync, fd);
}

int fdatasync(int fd)
{
    return fails("fdatasync", fd, NULL) ? -1 : (int)syscall(SYS_fdatasync, fd);
}

int sync_file_range(int fd, off_t at, off_t n, unsigned flags)
{
    if (fails("sync_file_range", fd, NULL))
        return -1;
    return (int)syscall(SYS_sync_file_range, fd, at, n, flags);
}

int unlinkat(int dir, const char *name, int flags)
{
    return fails("unlink", dir, name) ? -1 : (int)syscall(SYS_unlinkat, dir, name, flags);
}

int linkat(int from_dir, const char *from, int to_dir, const char *to, int flags)
{
    if (is_missing(EPERM) || fails("link", from_dir, from))
        return -1;
    return (int)syscall(SYS_linkat, from_dir, from, to_dir, to, flags);
}

int renameat2(int from_dir, const char *from, int to_dir, const char *to, unsigned flags)
{
    if ((flags != 0 && is_missing(EINVAL)) || fails("rename", from_dir, from))
        return -1;
    return (int)syscall(SYS_renameat2, from_dir, from, to_dir, to, flags);
}

int renameat(int from_dir, const char *from, int to_dir, const char *to)
{
    return renameat2(from_dir, from, to_dir, to, 0);
}

int rename(const char *from, const char *to)
{
    return renameat2(AT_FDCWD, from, AT_FDCWD, to, 0);
}
