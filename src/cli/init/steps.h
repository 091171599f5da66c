/* The steps that init prints. They are the procedures of doc/operate.md and doc/repair.md with the
 * real names and addresses; tests/system/init/steps.py compares the two. Pure. */
#pragma once

#include "cli/init/change.h"

/* Appends what the user must do for this change. `dir` is init's directory. */
void steps_write(struct buf *out, const struct planned_change *c, const char *dir);
