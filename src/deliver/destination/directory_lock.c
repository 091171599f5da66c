/* One pull at a time changes a directory: see directory_lock.h.
 *
 * The lock is on the directory itself, so it needs no file there and works between users. It is not
 * flock, which a script may hold around pull. A directory can only have read locks. So each pull
 * sets one, and has the directory if it then finds no other. That lock is on byte 0, and each
 * name has a byte of its own. */
#include "deliver/destination/directory_lock.h"

#include "base/clock.h"
#include "base/hash.h"
#include "client/program/program.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#define VARIABLE        "copse_turn"
#define PAUSE_MIN_MS    10
#define PAUSE_MAX_MS    50
#define RESERVE_WAIT_MS 200 /* so that one of two pulls that start together wins */

/* Returns 0, EAGAIN or another errno. */
static int try_to_take(int fd, off_t byte)
{
    struct flock ours = {.l_type = F_RDLCK, .l_start = byte, .l_len = 1};
    struct flock other = {.l_type = F_WRLCK, .l_start = byte, .l_len = 1};

    if (fcntl(fd, F_OFD_SETLK, &ours) != 0 || fcntl(fd, F_OFD_GETLK, &other) != 0)
        return errno;
    if (other.l_type == F_UNLCK)
        return 0;
    ours.l_type = F_UNLCK;
    return fcntl(fd, F_OFD_SETLK, &ours) == 0 ? EAGAIN : errno;
}

static int wait_to_take(int fd, off_t byte, uint64_t wait_ms)
{
    uint64_t end_ms = clock_mono_ms() + wait_ms;
    struct pollfd stop = {.fd = program_stop_signals_open(), .events = POLLIN};
    int errnum = stop.fd < 0 ? errno : try_to_take(fd, byte);

    while (errnum == EAGAIN) {
        int pause_ms = PAUSE_MIN_MS + (int)(rand_u64() % (PAUSE_MAX_MS - PAUSE_MIN_MS));

        if (poll(&stop, 1, pause_ms) > 0)
            errnum = EINTR;
        else
            errnum = clock_mono_ms() < end_ms ? try_to_take(fd, byte) : ETIMEDOUT;
    }
    if (stop.fd >= 0)
        close(stop.fd);
    return errnum;
}

int directory_lock_take(struct directory_lock *l, int dir, uint64_t wait_ms, struct err *e)
{
    const char *inherited = getenv(VARIABLE);
    struct stat status;

    if (fstat(dir, &status) != 0)
        return err_sys(e, errno, "look at its directory");
    snprintf(l->variable, sizeof(l->variable), VARIABLE "=%" PRIu64 ":%" PRIu64,
             (uint64_t)status.st_dev, (uint64_t)status.st_ino);
    if (inherited != NULL && strcmp(inherited, l->variable + strlen(VARIABLE "=")) == 0)
        return 0;

    int fd = openat(dir, ".", O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    int errnum = fd < 0 ? errno : wait_to_take(fd, 0, wait_ms);

    if (errnum == 0) {
        l->fd = fd;
        return 0;
    }
    if (fd >= 0)
        close(fd);
    if (errnum == ETIMEDOUT)
        return err_set(e, -errnum, "another pull has kept its directory locked for %g s",
                       (double)wait_ms / 1000);
    return err_sys(e, errnum, "wait for other pulls into its directory");
}

void directory_lock_release(struct directory_lock *l)
{
    if (l->fd > 0)
        close(l->fd);
    *l = (struct directory_lock){0};
}

bool directory_lock_reserve(int dir, const char *name)
{
    /* All versions must agree on this byte. */
    off_t byte = (off_t)(hash_keyed((const uint64_t[]){0, 0}, span_of(name)) >> 2) + 1;
    int errnum = wait_to_take(dir, byte, RESERVE_WAIT_MS);

    return errnum != ETIMEDOUT && errnum != EINTR;
}
