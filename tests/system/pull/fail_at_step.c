/* For LD_PRELOAD: counts the calls by which pull changes the disk. Call number STEP fails with
 * STEP_ERRNO, or kills the process if that is 0. It prints the name of the call first.
 * With PLAIN_FILE_SYSTEM=1 there are no hard links and no flags for a rename, as on some FUSE. */
#include <errno.h>
#include <signal.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/syscall.h>
#include <unistd.h>

static long number_of(const char *name)
{
    const char *text = getenv(name);

    return text != NULL ? strtol(text, NULL, 10) : 0;
}

static bool fails(const char *call)
{
    static long step;

    unsetenv("LD_PRELOAD"); /* not for the commands that pull runs */
    if (++step != number_of("STEP"))
        return false;
    fprintf(stderr, "step: %s\n", call);
    errno = (int)number_of("STEP_ERRNO");
    if (errno == 0)
        raise(SIGKILL);
    return true;
}

static bool is_missing(int errnum)
{
    if (number_of("PLAIN_FILE_SYSTEM") == 0)
        return false;
    errno = errnum;
    return true;
}

#define STEP(call, ...) (fails(#call) ? -1 : (int)syscall(SYS_##call, __VA_ARGS__))

int fsync(int fd)
{
    return STEP(fsync, fd);
}

int fdatasync(int fd)
{
    return STEP(fdatasync, fd);
}

int unlinkat(int dir, const char *name, int flags)
{
    return STEP(unlinkat, dir, name, flags);
}

int linkat(int from_dir, const char *from, int to_dir, const char *to, int flags)
{
    return is_missing(EPERM) ? -1 : STEP(linkat, from_dir, from, to_dir, to, flags);
}

int renameat2(int from_dir, const char *from, int to_dir, const char *to, unsigned flags)
{
    if (flags != 0 && is_missing(EINVAL))
        return -1;
    return STEP(renameat2, from_dir, from, to_dir, to, flags);
}

int renameat(int from_dir, const char *from, int to_dir, const char *to)
{
    return STEP(renameat2, from_dir, from, to_dir, to, 0);
}
