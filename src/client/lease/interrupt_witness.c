#include "client/lease/interrupt_witness.h"

#include "base/check.h"

#include <fcntl.h>
#include <signal.h>
#include <stdlib.h>
#include <sys/wait.h>
#include <unistd.h>

/* Exits with success if Ctrl-C was typed before the pipe ended. */
CP_NORETURN static void be_witness(int lifeline)
{
    sigset_t interrupt;
    siginfo_t info;
    char never;

    if (dup2(lifeline, STDIN_FILENO) < 0)
        _exit(EXIT_FAILURE);
    closefrom(STDOUT_FILENO);
    sigemptyset(&interrupt);
    sigaddset(&interrupt, SIGINT);

    bool was_typed = read(STDIN_FILENO, &never, 1) == 0 &&
                     sigtimedwait(&interrupt, &info, &(struct timespec){0}) == SIGINT &&
                     info.si_code == SI_KERNEL;

    _exit(was_typed ? EXIT_SUCCESS : EXIT_FAILURE);
}

void interrupt_witness_start(struct interrupt_witness *w, pid_t group)
{
    sigset_t all, before;
    int ends[2];

    if (w->pid != 0 || pipe2(ends, O_CLOEXEC) != 0)
        return;
    sigfillset(&all);
    pthread_sigmask(SIG_BLOCK, &all, &before);

    pid_t pid = fork();

    if (pid == 0)
        be_witness(ends[0]);
    pthread_sigmask(SIG_SETMASK, &before, NULL);
    close(ends[0]);
    if (pid < 0) {
        close(ends[1]);
        return;
    }
    *w = (struct interrupt_witness){.pid = pid, .lifeline = ends[1]};
    if (setpgid(pid, group) != 0)
        (void)interrupt_witness_end(w);
}

bool interrupt_witness_end(struct interrupt_witness *w)
{
    pid_t pid = w->pid;
    siginfo_t end;

    if (pid == 0)
        return false;
    w->pid = 0;
    close(w->lifeline);
    while (waitid(P_PID, (id_t)pid, &end, WEXITED | WNOHANG | WNOWAIT) == 0) {
        (void)kill(pid, SIGCONT); /* it may have been stopped with its group */
        if (waitid(P_PID, (id_t)pid, &end, WEXITED | WSTOPPED) == 0 && end.si_code != CLD_STOPPED)
            return end.si_code == CLD_EXITED && end.si_status == EXIT_SUCCESS;
    }
    return false; /* it was killed, and the caller has reaped it */
}
