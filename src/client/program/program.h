/* Runs other programs, for all commands of the client.
 *
 * A command that mostly waits for the server calls program_supervise once. After that, programs
 * need no attention: none stays a zombie, and a signal that ends us ends them, too. A command with
 * an event loop instead reads the signals of program_fatal_signals itself.
 *
 * Only the main thread may use this. Other threads must block all signals, and open descriptors
 * with O_CLOEXEC. A program starts with no signal blocked. */
#pragma once

#include "base/buf.h"

#include <signal.h>
#include <stdbool.h>
#include <stdint.h>
#include <sys/types.h>

#define PROGRAM_NO_INPUT (-1)

struct program {
    const char *const *command; /* ends with NULL; the first word is looked up in our PATH */
    char *const *environment;   /* NULL: ours */
    const char *directory;      /* to run in; NULL: ours */
    int input;                  /* descriptor for standard input; 0: ours */
    bool has_own_group;         /* leads a new process group, and is killed if we die */
    int terminal;               /* that group takes over this terminal; 0: none */
    const int *tripwire;        /* both ends of a pipe, whose signals go to that group; or NULL */
    /* only for program_run and program_job.h */
    int64_t timeout_ns; /* 0: none */
    struct buf *output; /* collects standard output; NULL: it goes to ours */
    size_t output_max_bytes;
    struct buf *last_line; /* becomes the last line that it printed, apart from `output`: one line
                              of UTF-8 with a NUL. Or NULL */
    bool is_quiet;         /* what it prints does not go to our standard output and error */
    int lock; /* If we end first, this descriptor stays open until the program's own group has
                 ended, or has been killed at the time limit. 0: none */
};

/* Returns 0, or the errno that says why the program cannot start. */
int program_start(const struct program *p, pid_t *pid) CP_MUST_CHECK;
/* Also waits for the `status`, with the results of program_job_check. A fatal signal that the
 * caller has blocked ends the program too (EINTR), and stays pending. SIGHUP only stays pending. */
int program_run(const struct program *p, int *status) CP_MUST_CHECK;
/* Replaces this process. Returns an errno if that fails. */
int program_exec(const struct program *p) CP_MUST_CHECK;
/* Prints why `name` did not start. Returns the status that sh gives: 126 or 127. */
int program_explain(const char *name, int errnum);

/* The signals that would end this process and can be caught. Ignored ones (nohup) are left out. */
void program_fatal_signals(sigset_t *out);
/* Returns a descriptor that is readable while a signal is pending that the caller has blocked and
 * that tells us to stop: a fatal one other than SIGHUP. Or -1, with errno set. */
int program_stop_signals_open(void);
/* Whether such a signal is pending now. */
bool program_is_told_to_stop(void);
/* From now on a fatal signal first goes to the running programs and their descendants. With
 * `interrupt_succeeds`, the exit status after SIGINT is 0. */
void program_supervise(bool interrupt_succeeds);
/* Lets fatal signals end process 1 of a container like any other process. The kernel drops those
 * that it has no handler for. Call this before a command sets its own handlers. */
void program_heed_signals(void);
/* Ends this process by `sig`, so that a loop in the calling shell stops at Ctrl-C. */
CP_NORETURN void program_die_of(int sig);
