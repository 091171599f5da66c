/* Runs other programs: see program.h. */
#include "cli/common/program.h"

#include "base/clock.h"
#include "base/file.h"
#include "cli/common/descendants.h"

#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/signalfd.h>
#include <sys/wait.h>
#include <unistd.h>

enum { STATUS_CANNOT_RUN = 126, STATUS_NOT_FOUND = 127, STATUS_SIGNAL = 128 };

/* ---- signals ---- */

static void add_unless_ignored(sigset_t *set, int sig)
{
    struct sigaction action;

    if (sigaction(sig, NULL, &action) == 0 && action.sa_handler != SIG_IGN)
        sigaddset(set, sig);
}

void program_fatal_signals(sigset_t *out)
{
    static const int fatal[] = {SIGHUP,  SIGINT,  SIGQUIT,   SIGABRT, SIGUSR1,
                                SIGUSR2, SIGPIPE, SIGALRM,   SIGTERM, SIGXCPU,
                                SIGXFSZ, SIGPROF, SIGVTALRM, SIGIO,   SIGPWR};

    sigemptyset(out);
    for (size_t i = 0; i < CP_COUNT(fatal); i++)
        add_unless_ignored(out, fatal[i]);
    for (int sig = SIGRTMIN; sig <= SIGRTMAX; sig++)
        add_unless_ignored(out, sig);
}

static void set_fatal_action(struct sigaction action)
{
    program_fatal_signals(&action.sa_mask);
    for (int sig = 1; sig <= SIGRTMAX; sig++) {
        if (sigismember(&action.sa_mask, sig) == 1)
            sigaction(sig, &action, NULL);
    }
}

void program_die_of(int sig)
{
    sigset_t one;

    sigemptyset(&one);
    sigaddset(&one, sig);
    signal(sig, SIG_DFL);
    sigprocmask(SIG_UNBLOCK, &one, NULL);
    raise(sig);
    _exit(STATUS_SIGNAL + sig); /* process 1 of a container survives its own signal */
}

static void end_programs(int sig, const siginfo_t *info)
{
    bool is_of_terminal = sig == SIGINT || sig == SIGQUIT || sig == SIGHUP;
    struct descendants all = {.of = getpid(), .insists = sig == SIGINT || sig == SIGQUIT};
    siginfo_t child;

    if (waitid(P_ALL, 0, &child, WEXITED | WNOHANG | WNOWAIT) != 0)
        return;
    if (is_of_terminal && info->si_code == SI_KERNEL)
        all.signalled_group = getpgrp();
    descendants_signal(&all, is_of_terminal ? sig : SIGTERM);
}

static void on_fatal_signal(int sig, siginfo_t *info, CP_UNUSED void *context)
{
    end_programs(sig, info);
    program_die_of(sig);
}

static void on_interrupt(int sig, siginfo_t *info, CP_UNUSED void *context)
{
    end_programs(sig, info);
    _exit(EXIT_SUCCESS);
}

void program_supervise(bool interrupt_succeeds)
{
    const struct sigaction interrupt = {.sa_sigaction = on_interrupt, .sa_flags = SA_SIGINFO};

    signal(SIGCHLD, SIG_IGN); /* the kernel reaps */
    set_fatal_action((struct sigaction){.sa_sigaction = on_fatal_signal, .sa_flags = SA_SIGINFO});
    if (interrupt_succeeds)
        sigaction(SIGINT, &interrupt, NULL);
}

/* ---- starting ---- */

int program_exec(const struct program *p)
{
    int input = p->input == PROGRAM_NO_INPUT ? open("/dev/null", O_RDONLY | O_CLOEXEC) : p->input;
    sigset_t none;

    if (input < 0 || (input > 0 && dup2(input, STDIN_FILENO) < 0))
        return errno;
    set_fatal_action((struct sigaction){.sa_handler = SIG_DFL});
    signal(SIGPIPE, SIG_DFL);
    signal(SIGCHLD, SIG_DFL);
    sigemptyset(&none);
    sigprocmask(SIG_SETMASK, &none, NULL);
    execvpe(p->command[0], (char *const *)(uintptr_t)p->command,
            p->environment != NULL ? p->environment : environ);
    return errno;
}

/* In the new process. Writes an errno to `report` if the program cannot start. */
CP_NORETURN static void become(const struct program *p, pid_t parent, int output, int report)
{
    if (p->has_own_group) {
        setpgid(0, 0);
        prctl(PR_SET_PDEATHSIG, SIGKILL);
    } else if (!descendants_are_visible()) {
        prctl(PR_SET_PDEATHSIG, SIGTERM); /* end_programs would not find it */
    }
    if (p->terminal > 0)
        (void)tcsetpgrp(p->terminal, getpid());
    if (getppid() != parent)
        _exit(EXIT_FAILURE);

    int errnum = output >= 0 && dup2(output, STDOUT_FILENO) < 0 ? errno : program_exec(p);

    while (write(report, &errnum, sizeof(errnum)) < 0 && errno == EINTR)
        continue;
    _exit(EXIT_FAILURE);
}

static int spawn(const struct program *p, int output, pid_t *pid)
{
    pid_t parent = getpid();
    sigset_t all, before;
    int report[2];

    *pid = -1;
    if (pipe2(report, O_CLOEXEC) != 0)
        return errno;
    sigfillset(&all);
    sigprocmask(SIG_BLOCK, &all, &before); /* our handlers must not run in the child */
    *pid = fork();
    if (*pid == 0)
        become(p, parent, output, report[1]);

    int errnum = *pid < 0 ? errno : 0;

    sigprocmask(SIG_SETMASK, &before, NULL);
    close(report[1]);
    while (read(report[0], &errnum, sizeof(errnum)) < 0 && errno == EINTR)
        continue;
    close(report[0]);
    return errnum;
}

int program_start(const struct program *p, pid_t *pid)
{
    return spawn(p, -1, pid);
}

int program_explain(const char *name, int errnum)
{
    fprintf(stderr, "Error:  run %s: %s\n", name, strerror(errnum));
    return errnum == ENOENT ? STATUS_NOT_FOUND : STATUS_CANNOT_RUN;
}

/* ---- waiting ---- */

/* Takes what the program has printed so far. */
static int collect(const struct program *p, int output)
{
    int rc =
        output >= 0 ? file_read_fd(output, p->output_max_bytes - p->output->len, p->output) : 0;

    if (rc == -EFBIG)
        return EMSGSIZE;
    return rc == -EAGAIN ? 0 : -rc;
}

static int wait_for_event(const struct program *p, uint64_t end_ns, int signals, int output)
{
    struct pollfd fds[] = {{.fd = signals, .events = POLLIN}, {.fd = output, .events = POLLIN}};
    int64_t left_ns = (int64_t)(end_ns - clock_mono_ns(&clock_system));
    const struct timespec left = {.tv_sec = left_ns / NS_PER_S, .tv_nsec = left_ns % NS_PER_S};
    struct signalfd_siginfo info;

    if (p->timeout_ns > 0 && left_ns <= 0)
        return ETIMEDOUT;
    if (ppoll(fds, CP_COUNT(fds), p->timeout_ns > 0 ? &left : NULL, NULL) < 0 && errno != EINTR)
        return errno;
    if (read(signals, &info, sizeof(info)) > 0 && info.ssi_signo != SIGCHLD) {
        raise((int)info.ssi_signo);
        return EINTR;
    }
    return collect(p, output);
}

static int wait_for_end(const struct program *p, pid_t pid, int signals, int output, int *status)
{
    uint64_t end_ns = clock_mono_ns(&clock_system) + (uint64_t)p->timeout_ns;
    pid_t ended;

    while ((ended = waitpid(pid, status, WNOHANG)) == 0) {
        int errnum = wait_for_event(p, end_ns, signals, output);

        if (errnum != 0) {
            (void)kill(-pid, SIGSTOP); /* or a shell would go on with its next command */
            descendants_signal(&(struct descendants){.of = pid}, SIGKILL);
            (void)kill(p->has_own_group ? -pid : pid, SIGKILL);
            return errnum;
        }
    }
    return ended < 0 ? errno : collect(p, output);
}

/* We keep the writing end of the pipe open, so that only the end of the program ends the wait. */
static int start_and_wait(const struct program *p, int signals, int *status)
{
    int output[2] = {-1, -1};
    pid_t pid;

    if (p->output != NULL) {
        if (pipe2(output, O_CLOEXEC) != 0)
            return errno;
        CP_ASSERT(fcntl(output[0], F_SETFL, O_NONBLOCK) == 0);
    }

    int errnum = spawn(p, output[1], &pid);

    if (errnum == 0)
        errnum = wait_for_end(p, pid, signals, output[0], status);
    if (p->output != NULL) {
        close(output[0]);
        close(output[1]);
    }
    return errnum;
}

int program_run(const struct program *p, int *status)
{
    sighandler_t on_child = signal(SIGCHLD, SIG_DFL);
    sigset_t signals, before;

    sigprocmask(SIG_BLOCK, NULL, &before);
    program_fatal_signals(&signals);
    sigandset(&signals, &signals, &before);
    sigaddset(&signals, SIGCHLD);
    sigprocmask(SIG_BLOCK, &signals, NULL);

    int fd = signalfd(-1, &signals, SFD_CLOEXEC | SFD_NONBLOCK);
    int errnum = fd < 0 ? errno : start_and_wait(p, fd, status);

    if (fd >= 0)
        close(fd);
    signal(SIGCHLD, on_child);
    while (waitpid(-1, NULL, WNOHANG) > 0) /* others that ended while the kernel did not reap */
        continue;
    sigprocmask(SIG_SETMASK, &before, NULL);
    return errnum;
}
