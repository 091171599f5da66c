/* program: see program.h. */
#include "cli/common/program.h"

#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <sys/prctl.h>
#include <sys/signalfd.h>
#include <sys/wait.h>
#include <unistd.h>

static void set_foreground(const struct program *p, pid_t group)
{
    (void)tcsetpgrp(p->terminal, group); /* SIGTTOU is blocked */
}

static bool are_in_foreground(const struct program *p)
{
    return p->terminal >= 0 && tcgetpgrp(p->terminal) == getpgrp();
}

static void block_signals(struct program *p)
{
    static const int passed_on[] = {SIGTERM, SIGINT, SIGHUP, SIGTSTP};
    struct sigaction action;
    sigset_t read, blocked;

    sigemptyset(&read);
    sigaddset(&read, SIGCHLD);
    for (size_t i = 0; i < CP_COUNT(passed_on); i++) {
        /* Who started us with these ignored (nohup) wants them to be. */
        if (sigaction(passed_on[i], NULL, &action) == 0 && action.sa_handler != SIG_IGN)
            sigaddset(&read, passed_on[i]);
    }
    blocked = read;
    sigaddset(&blocked, SIGTTOU);
    signal(SIGCHLD, SIG_DFL); /* ignored, it would hide how the command ends */
    sigprocmask(SIG_BLOCK, &blocked, &p->mask_before);
    p->signals = signalfd(-1, &read, SFD_CLOEXEC | SFD_NONBLOCK);
    CP_ASSERT(p->signals >= 0);
}

/* In the new process. Writes errno to REPORT if COMMAND cannot be started. */
static void run(const struct program *p, char **command, pid_t parent, int report)
{
    setpgid(0, 0);
    if (p->has_terminal)
        set_foreground(p, getpid());
    prctl(PR_SET_PDEATHSIG, SIGKILL);
    if (getppid() != parent)
        _exit(EXIT_FAILURE);
    signal(SIGPIPE, SIG_DFL);
    sigprocmask(SIG_SETMASK, &p->mask_before, NULL);
    execvp(command[0], command);

    int errnum = errno;

    while (write(report, &errnum, sizeof(errnum)) < 0 && errno == EINTR)
        continue;
    _exit(EXIT_FAILURE);
}

int program_start(struct program *p, char **command)
{
    int report[2], errnum = 0;
    pid_t parent = getpid();

    *p = (struct program){.terminal = open("/dev/tty", O_RDWR | O_CLOEXEC)};
    block_signals(p);
    /* In a pipeline the other programs may need the terminal: the command gets it on demand. */
    p->has_terminal =
        are_in_foreground(p) && isatty(STDIN_FILENO) != 0 && isatty(STDOUT_FILENO) != 0;
    prctl(PR_SET_CHILD_SUBREAPER, 1); /* to see the end of the whole process group */
    if (pipe2(report, O_CLOEXEC) != 0)
        return errno;
    p->pid = fork();
    if (p->pid == 0)
        run(p, command, parent, report[1]);
    if (p->pid < 0)
        errnum = errno;
    else
        setpgid(p->pid, p->pid); /* whoever is first: signals may follow at once */
    close(report[1]);
    while (p->pid > 0 && read(report[0], &errnum, sizeof(errnum)) < 0 && errno == EINTR)
        continue;
    close(report[0]);
    return errnum;
}

/* Stops us, and on a terminal the rest of our process group, as Ctrl-Z would have done. */
static void stop_with_command(struct program *p)
{
    sigset_t stop;

    sigemptyset(&stop);
    sigaddset(&stop, SIGTSTP);
    if (p->has_terminal)
        set_foreground(p, getpgrp());
    sigprocmask(SIG_UNBLOCK, &stop, NULL);
    kill(p->terminal >= 0 ? 0 : getpid(), SIGTSTP);
    sigprocmask(SIG_BLOCK, &stop, NULL);
    if (p->has_terminal && are_in_foreground(p))
        set_foreground(p, p->pid);
}

static void on_stop(struct program *p, int sig)
{
    bool wants_terminal = sig == SIGTTIN || sig == SIGTTOU;

    if (sig == SIGSTOP)
        return;
    if (wants_terminal && are_in_foreground(p)) {
        p->has_terminal = true;
        set_foreground(p, p->pid);
    } else {
        stop_with_command(p);
    }
    kill(-p->pid, SIGCONT);
}

static void reap(struct program *p)
{
    int status;
    pid_t pid;

    while ((pid = waitpid(-1, &status, WNOHANG | WUNTRACED)) > 0) {
        if (pid != p->pid)
            continue;
        if (WIFSTOPPED(status)) {
            on_stop(p, WSTOPSIG(status));
            continue;
        }
        p->has_ended = true;
        p->status = status;
        p->is_ending = p->is_ending || WIFSIGNALED(status);
    }
}

void program_read_signals(struct program *p)
{
    struct signalfd_siginfo info;

    while (read(p->signals, &info, sizeof(info)) == (ssize_t)sizeof(info)) {
        if (info.ssi_signo == SIGCHLD)
            reap(p);
        else if (info.ssi_signo == SIGTSTP)
            kill(-p->pid, SIGTSTP);
        else
            program_end(p, (int)info.ssi_signo);
    }
}

static bool has_group(const struct program *p)
{
    siginfo_t info;

    return waitid(P_PGID, (id_t)p->pid, &info, WEXITED | WNOHANG | WNOWAIT) == 0;
}

void program_end(struct program *p, int sig)
{
    p->is_ending = true;
    if (!has_group(p)) /* its number may be another one's by now */
        return;
    kill(-p->pid, sig);
    kill(-p->pid, SIGCONT);
}

bool program_is_over(const struct program *p)
{
    return p->has_ended && (!p->is_ending || !has_group(p));
}

void program_fini(struct program *p)
{
    if (p->has_terminal)
        set_foreground(p, getpgrp());
    if (p->terminal >= 0)
        close(p->terminal);
    close(p->signals);
    sigprocmask(SIG_SETMASK, &p->mask_before, NULL);
}
