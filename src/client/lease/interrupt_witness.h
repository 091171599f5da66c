/* Tells a typed Ctrl-C from `kill -INT`, for a process group that has taken over our terminal.
 *
 * The terminal signals only its foreground group, and a wait status does not name the sender of a
 * signal. So a child of ours, the witness, waits in that group with all signals blocked. */
#pragma once

#include <stdbool.h>
#include <sys/types.h>

struct interrupt_witness {
    pid_t pid;    /* 0: there is none */
    int lifeline; /* the witness ends when this pipe is closed */
};

/* Does nothing if the witness is there already, or if the system has no room for it. */
void interrupt_witness_start(struct interrupt_witness *w, pid_t group);
/* Ends the witness, if there is one. Returns whether the terminal has sent SIGINT to the group. */
bool interrupt_witness_end(struct interrupt_witness *w);
