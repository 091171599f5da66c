/* Signals the children of a process, their children and so on, whatever their process group or
 * session. Finds them in /proc. Safe in a signal handler. */
#pragma once

#include <stdbool.h>
#include <stddef.h>
#include <sys/types.h>

/* In place of a process group. Do not name ours by getpgrp(): that is 0 if its leader is outside
 * our PID namespace. */
#define DESCENDANTS_ALL       (-1)
#define DESCENDANTS_OUR_GROUP (-2)

struct descendants {
    pid_t of;
    pid_t except_group;    /* leaves out the members of this process group; 0: none */
    pid_t signalled_group; /* has the signal already; 0: none */
    bool insists; /* a process that ignores the signal gets SIGTERM. Shells start background
                     commands with SIGINT and SIGQUIT ignored */
};

/* False without a /proc of our PID namespace. Then no process is found. */
bool descendants_are_visible(void);
/* Returns the number of processes. Signal 0 only counts them. */
size_t descendants_signal(const struct descendants *which, int sig);
