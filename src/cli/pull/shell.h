/* Runs the commands of --render, --check and --reload. */
#pragma once

#include "base/buf.h"
#include "base/err.h"

#define SHELL_OUTPUT_MAX_MIB 64

struct shell_command {
    const char *purpose; /* for messages: "check" */
    const char *text;
    int64_t timeout_ms; /* 0: none */
    const char *path;   /* replaces each {} in the text; or NULL */
    struct span input;
    struct buf *output; /* NULL: our standard output */
};

/* Fails unless the command ends with status 0. */
int shell_run(const struct shell_command *command, struct err *e) CP_MUST_CHECK;
