/* What program.c and program_job.c share. */
#pragma once

#include "client/program/program.h"

enum { STATUS_CANNOT_RUN = 126, STATUS_NOT_FOUND = 127, STATUS_SIGNAL = 128 };

/* Descriptors for the new process; -1: none. */
struct program_pipes {
    int output, errors; /* become its standard output and standard error */
    int announce;       /* gets its pid_t before the program starts */
};

int program_spawn(const struct program *p, struct program_pipes pipes, pid_t *pid) CP_MUST_CHECK;
