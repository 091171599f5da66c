/* For LD_PRELOAD into a shell: sends it SIGTERM at the step that SIGNAL_AT_STEP names, and creates
 * the file `signalled`. A step is the moment before a read or after a fork, because a shell cannot
 * run a trap there. The shell's children are left alone. */
#include <dlfcn.h>
#include <signal.h>
#include <stdbool.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <unistd.h>

/* On a busy machine, a new process can wait that long for a processor. */
#define CHILD_DELAY_US 100000

static pid_t shell;
static long steps_left;

__attribute__((constructor)) static void begin(void)
{
    const char *step = getenv("SIGNAL_AT_STEP");

    if (step == NULL || unsetenv("LD_PRELOAD") != 0)
        abort();
    shell = getpid();
    steps_left = strtol(step, NULL, 10);
}

/* Returns true at the chosen step. */
static bool take_step(void)
{
    return getpid() == shell && --steps_left == 0;
}

static void send_signal(void)
{
    if (mknod("signalled", S_IFREG | 0600, 0) != 0 || raise(SIGTERM) != 0)
        abort();
}

ssize_t read(int fd, void *buf, size_t nbytes)
{
    if (take_step())
        send_signal();
    return syscall(SYS_read, fd, buf, nbytes);
}

pid_t fork(void)
{
    pid_t (*real_fork)(void) = (pid_t(*)(void))dlsym(RTLD_NEXT, "fork");
    bool is_chosen = take_step();
    pid_t child = real_fork();

    if (is_chosen && child == 0)
        usleep(CHILD_DELAY_US);
    else if (is_chosen)
        send_signal();
    return child;
}
