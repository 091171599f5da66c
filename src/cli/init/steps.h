/* The steps that init prints, with the real names and addresses. For most changes the manual only
 * names the command, so each warning must be here. doc/repair.md also has the steps of
 * a replacement and a rebuild; tests/system/init/steps.py compares those. Pure. */
#pragma once

#include "cli/init/change.h"

#define STEPS_BY_HAND "\"Install a member's files by hand\" in operate.md"

/* Appends what the user must do for this change. `dir` is init's directory. */
void steps_write(struct buf *out, const struct planned_change *c, const char *dir);
