/* program: a command that runs in a process group of its own, in the foreground of the terminal if
 * we are there, and dies with us. Its signals and ours are read from one descriptor. One at a time;
 * for a process with one thread. */
#pragma once

#include "base/check.h"

#include <signal.h>
#include <stdbool.h>
#include <sys/types.h>

struct program {
    pid_t pid;         /* of the command and its process group */
    int signals;       /* readable: call program_read_signals */
    int terminal;      /* or -1 */
    bool has_terminal; /* the process group is in the foreground */
    bool is_ending;    /* a signal has been sent to end it, or has ended it */
    bool has_ended;    /* the command itself */
    int status;        /* then, as waitpid gives it */
    sigset_t mask_before;
};

/* Starts COMMAND, which ends with NULL; the program is looked for in $PATH. 0, or errno. Finish P
 * in both cases. */
int program_start(struct program *p, char **command) CP_MUST_CHECK;
/* Passes SIGTERM, SIGINT and SIGHUP on to the process group. Ctrl-Z stops the process group and
 * then us; with us it continues. */
void program_read_signals(struct program *p);
/* Sends SIG to the process group. */
void program_end(struct program *p, int sig);
/* Whether the command has ended and, if that was by a signal, its whole process group. */
bool program_is_over(const struct program *p);
void program_fini(struct program *p);
