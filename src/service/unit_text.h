/* The places where these commands read systemd's syntax. None interprets a setting. Pure. */
#pragma once

#include "base/buf.h"

#define VARIABLES_FILE "/etc/default/copse"

/* Appends the [Service] lines of UNIT, which is one file of copse.service, for a unit
 * with another name. Of the commands around the start, only the package's chown is kept. VARIABLES
 * is a file to read in place of VARIABLES_FILE, or NULL. */
void unit_text_copy(struct buf *out, struct span unit, const char *variables);
/* Moves the first path of LIST, a value of DropInPaths, into PATH, which is empty after the last.
 */
void unit_text_take_path(struct span *list, struct buf *path);
/* SHOWN is the output of `systemctl show -p ExecStart`. Returns the program that becomes the
 * server, also at the end of the package's shell command. Returns an empty span if anything else
 * could run. */
struct span unit_text_program(struct span shown);
