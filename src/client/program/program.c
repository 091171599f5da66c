/* Runs other programs: see program.h. */
#include "client/program/program.h"

#include "client/program/descendants.h"
#include "client/program/program_priv.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/signalfd.h>
#include <sys/wait.h>
#include <unistd.h>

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

static sigset_t stop_signals(void)
{
    sigset_t signals, blocked;

    pthread_sigmask(SIG_BLOCK, NULL, &blocked);
    program_fatal_signals(&signals);
    sigandset(&signals, &signals, &blocked);
    sigdelset(&signals, SIGHUP);
    return signals;
}

int program_stop_signals_open(void)
{
    sigset_t signals = stop_signals();

    return signalfd(-1, &signals, SFD_CLOEXEC | SFD_NONBLOCK);
}

bool program_is_told_to_stop(void)
{
    sigset_t signals = stop_signals(), pending;

    sigpending(&pending);
    sigandset(&pending, &pending, &signals);
    return sigisemptyset(&pending) == 0;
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
    pthread_sigmask(SIG_UNBLOCK, &one, NULL);
    raise(sig);
    _exit(STATUS_SIGNAL + sig); /* process 1 of a container survives its own signal */
}

void program_heed_signals(void)
{
    if (getpid() == 1)
        set_fatal_action((struct sigaction){.sa_handler = program_die_of});
}

static void end_programs(int sig, const siginfo_t *info)
{
    bool is_of_terminal = sig == SIGINT || sig == SIGQUIT || sig == SIGHUP;
    struct descendants all = {.of = getpid(), .insists = sig == SIGINT || sig == SIGQUIT};
    siginfo_t child;

    if (waitid(P_ALL, 0, &child, WEXITED | WNOHANG | WNOWAIT) != 0)
        return;
    if (is_of_terminal && info->si_code == SI_KERNEL)
        all.signalled_group = DESCENDANTS_OUR_GROUP;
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
    if (p->directory != NULL && chdir(p->directory) != 0)
        return errno;
    set_fatal_action((struct sigaction){.sa_handler = SIG_DFL});
    signal(SIGPIPE, SIG_DFL);
    signal(SIGCHLD, SIG_DFL);
    sigemptyset(&none);
    pthread_sigmask(SIG_SETMASK, &none, NULL);
    execvpe(p->command[0], (char *const *)(uintptr_t)p->command,
            p->environment != NULL ? p->environment : environ);
    return errno;
}

static bool connect_pipes(struct program_pipes pipes)
{
    pid_t self = getpid();

    return (pipes.output < 0 || dup2(pipes.output, STDOUT_FILENO) >= 0) &&
           (pipes.errors < 0 || dup2(pipes.errors, STDERR_FILENO) >= 0) &&
           (pipes.announce < 0 || write(pipes.announce, &self, sizeof(self)) > 0);
}

/* In the new process, where a lock of another thread may be held for ever: only calls that are safe
 * in a signal handler. Writes an errno to `report` if the program cannot start. */
CP_NORETURN static void become(const struct program *p, pid_t parent, struct program_pipes pipes,
                               int report)
{
    if (p->has_own_group) {
        setpgid(0, 0);
        prctl(PR_SET_PDEATHSIG, SIGKILL);
        for (int end = 0; p->tripwire != NULL && end < 2; end++)
            (void)fcntl(p->tripwire[end], F_SETOWN, -getpid());
    } else if (!descendants_are_visible()) {
        prctl(PR_SET_PDEATHSIG, SIGTERM); /* end_programs would not find it */
    }
    if (p->terminal > 0)
        (void)tcsetpgrp(p->terminal, getpid());
    if (getppid() != parent && getppid() != 0) /* 0: we are in a new PID namespace */
        _exit(EXIT_FAILURE);

    int errnum = connect_pipes(pipes) ? program_exec(p) : errno;

    while (write(report, &errnum, sizeof(errnum)) < 0 && errno == EINTR)
        continue;
    _exit(EXIT_FAILURE);
}

int program_spawn(const struct program *p, struct program_pipes pipes, pid_t *pid)
{
    pid_t parent = getpid();
    sigset_t all, before;
    int report[2];

    *pid = -1;
    if (pipe2(report, O_CLOEXEC) != 0)
        return errno;
    sigfillset(&all);
    pthread_sigmask(SIG_BLOCK, &all, &before); /* our handlers must not run in the child */
    *pid = fork();
    if (*pid == 0)
        become(p, parent, pipes, report[1]);

    int errnum = *pid < 0 ? errno : 0;

    pthread_sigmask(SIG_SETMASK, &before, NULL);
    close(report[1]);
    while (read(report[0], &errnum, sizeof(errnum)) < 0 && errno == EINTR)
        continue;
    close(report[0]);
    return errnum;
}

int program_start(const struct program *p, pid_t *pid)
{
    return program_spawn(p, (struct program_pipes){-1, -1, -1}, pid);
}

int program_explain(const char *name, int errnum)
{
    fprintf(stderr, "Error:  run %s: %s\n", name, strerror(errnum));
    return errnum == ENOENT ? STATUS_NOT_FOUND : STATUS_CANNOT_RUN;
}
