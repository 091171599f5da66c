/* clock: the system's clocks. */
#include "base/clock.h"

#include "base/check.h"

#include <errno.h>
#include <stdio.h>
#include <sys/timex.h>
#include <sys/wait.h>
#include <time.h>
#include <unistd.h>

#define ERROR_MAX_US 16000000 /* the kernel's NTP_PHASE_LIMIT */

static int64_t read_ns(clockid_t id)
{
    struct timespec t;
    int rc = clock_gettime(id, &t);

    CP_ASSERT(rc == 0);
    return (int64_t)t.tv_sec * NS_PER_S + t.tv_nsec;
}

static uint64_t system_mono_ns(void *ctx CP_UNUSED)
{
    return (uint64_t)read_ns(CLOCK_MONOTONIC);
}

static int64_t system_wall_ns(void *ctx CP_UNUSED)
{
    return read_ns(CLOCK_REALTIME);
}

static uint64_t system_boot_ns(void *ctx CP_UNUSED)
{
    return (uint64_t)read_ns(CLOCK_BOOTTIME);
}

/* The kernel draws a UUID at each boot; its first two groups will do. */
static uint64_t system_boot_id(void *ctx CP_UNUSED)
{
    unsigned long high, low;
    FILE *f = fopen("/proc/sys/kernel/random/boot_id", "re");
    if (f == NULL)
        return 0;
    int n = fscanf(f, "%8lx-%4lx-", &high, &low);
    fclose(f);
    return n == 2 ? high << 16 | low : 0;
}

/* A boot begins with the largest error, until NTP has set the clock. As timedatectl, and not by
 * STA_UNSYNC: that also stays where the kernel must not write to the hardware's clock. */
static bool system_is_synced(void *ctx CP_UNUSED)
{
    struct timex t = {.modes = 0};
    return adjtimex(&t) != -1 && t.maxerror < ERROR_MAX_US;
}

const struct clock clock_system = {.mono_ns = system_mono_ns,
                                   .wall_ns = system_wall_ns,
                                   .boot_ns = system_boot_ns,
                                   .boot_id = system_boot_id,
                                   .is_synced = system_is_synced};

bool clock_may_ask_sync(void)
{
    int status;
    pid_t child = fork();
    if (child == 0) {
        (void)system_is_synced(NULL);
        _exit(0);
    }
    return child > 0 && waitpid(child, &status, 0) == child && WIFEXITED(status);
}

void clock_sleep_ms(uint64_t ms)
{
    struct timespec left = {.tv_sec = (time_t)(ms / 1000), .tv_nsec = (long)(ms % 1000) * NS_PER_MS};
    while (nanosleep(&left, &left) != 0 && errno == EINTR)
        continue;
}
