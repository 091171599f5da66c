/* The places where these commands read systemd's syntax. None interprets a setting. Pure. */
#pragma once

#include "base/buf.h"
#include "base/service_paths.h"

/* What a copy of the unit reads in place of the host's files. NULL means the host's own. */
struct unit_rehearsal {
    const char *variables;    /* for VARIABLES_FILE */
    const char *settings_dir; /* for SETTINGS_DIR */
};
#define UNIT_NO_REHEARSAL ((struct unit_rehearsal){.variables = NULL})

/* Appends the [Service] lines of UNIT, which is one file of copse.service, for a unit
 * with another name. Of the commands around the start, only the package's chown is kept. The files
 * of variables are those of REHEARSAL. */
void unit_text_copy(struct buf *out, struct span unit, struct unit_rehearsal rehearsal);
/* Moves the first path of LIST, a value of DropInPaths, into PATH, which is empty after the last.
 */
void unit_text_take_path(struct span *list, struct buf *path);
/* SHOWN is the output of `systemctl show -p ExecStart`. Returns the program that becomes the
 * server, also at the end of the package's shell command. Returns an empty span if anything else
 * could run. */
struct span unit_text_program(struct span shown);
