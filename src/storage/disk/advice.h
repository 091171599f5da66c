/* advice: what to do about a failure of the file system; the last words of a refusal. */
#pragma once

#include "base/err.h"

#include <stdbool.h>

/* A service manager retries a failed start. Unless that is stopped first, a single server would
 * start empty and without passwords as soon as its data has been moved. */
#define DISK_DAMAGE_ADVICE                                                                         \
    "stop the service, and move this member's data away; then remove it from the cluster and add " \
    "it again, or, if no other member has the data, restore a backup"

/* A sentence without an end, or NULL where CODE says all there is to say. */
const char *disk_advice(int code);
/* The same for a log line; never NULL. */
const char *disk_advice_for_log(int code);
/* No room, or none for now: it passes by itself, or when somebody makes room or mounts for writing,
 * so that the same can be tried again. */
bool disk_is_full(int code);
/* Puts it behind the text of E. */
void disk_advise(struct err *e);
/* Appends ADVICE, which ends with a command, only if all of it fits: a path that was cut off would
 * name another directory. */
void disk_advise_command(struct err *e, const char *advice);
/* RV is the result of a write or sync of the log at PATH. Returns it if it is 0, or if the disk is
 * only full. After any other failure nobody knows what the disk holds, so this ends the process
 * with WAL_EXIT_CODE. */
int disk_full_or_die(const char *path, const char *what, int rv) CP_MUST_CHECK;

/* For files of one data directory that name different owners. No option can mend that. */
#define DISK_MIXED_ADVICE                                                                          \
    "The files of two clusters or members may be mixed here. A backup needs an empty directory, "  \
    "so restore it into one"
