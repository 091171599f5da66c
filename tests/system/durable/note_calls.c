/* For LD_PRELOAD: appends a line to the file CALLS for each call that has changed or synced the
 * disk. A line has the kind of the call and one or two paths, with tabs between them. */
#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <unistd.h>

static int calls = -1;

__attribute__((constructor)) static void open_calls(void)
{
    const char *path = getenv("CALLS");

    if (path != NULL)
        calls = open(path, O_WRONLY | O_APPEND | O_CREAT | O_CLOEXEC, 0600);
    if (calls < 0 || unsetenv("LD_PRELOAD") != 0) /* not for the commands that pull runs */
        abort();
}

/* `name` is NULL for the descriptor itself. */
static void find_path(char path[PATH_MAX], int fd, const char *name)
{
    char link[32] = "/proc/self/cwd";

    if (fd != AT_FDCWD)
        snprintf(link, sizeof(link), "/proc/self/fd/%d", fd);

    ssize_t n = name != NULL && name[0] == '/' ? 0 : readlink(link, path, PATH_MAX / 2);

    if (n < 0)
        abort();
    snprintf(path + n, PATH_MAX / 2, "%s%s", name != NULL ? "/" : "", name != NULL ? name : "");
}

static long note(long result, const char *kind, int fd, const char *name, int to_fd, const char *to)
{
    char first[PATH_MAX], second[PATH_MAX] = "";

    if (result < 0)
        return result;
    find_path(first, fd, name);
    if (to != NULL)
        find_path(second, to_fd, to);
    dprintf(calls, "%s\t%s\t%s\n", kind, first, second);
    return result;
}

ssize_t write(int fd, const void *bytes, size_t n)
{
    return note(syscall(SYS_write, fd, bytes, n), "write", fd, NULL, -1, NULL);
}

ssize_t pwrite(int fd, const void *bytes, size_t n, off_t at)
{
    return note(syscall(SYS_pwrite64, fd, bytes, n, at), "overwrite", fd, NULL, -1, NULL);
}

int fsync(int fd)
{
    return (int)note(syscall(SYS_fsync, fd), "sync", fd, NULL, -1, NULL);
}

int fdatasync(int fd)
{
    return (int)note(syscall(SYS_fdatasync, fd), "sync", fd, NULL, -1, NULL);
}

int mkdirat(int dir, const char *name, mode_t mode)
{
    return (int)note(syscall(SYS_mkdirat, dir, name, mode), "create", dir, name, -1, NULL);
}

int unlinkat(int dir, const char *name, int flags)
{
    return (int)note(syscall(SYS_unlinkat, dir, name, flags), "remove", dir, name, -1, NULL);
}

int linkat(int from_dir, const char *from, int to_dir, const char *to, int flags)
{
    long result = syscall(SYS_linkat, from_dir, from, to_dir, to, flags);

    return (int)note(result, "link", from_dir, from, to_dir, to);
}

int renameat2(int from_dir, const char *from, int to_dir, const char *to, unsigned flags)
{
    long result = syscall(SYS_renameat2, from_dir, from, to_dir, to, flags);

    return (int)note(result, "rename", from_dir, from, to_dir, to);
}

int renameat(int from_dir, const char *from, int to_dir, const char *to)
{
    return renameat2(from_dir, from, to_dir, to, 0);
}
