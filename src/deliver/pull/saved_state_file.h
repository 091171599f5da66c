/* The saved state of a machine, as the file `machine` in the state directory of its destination. */
#pragma once

#include "deliver/destination/state_file.h"
#include "deliver/machine/saved_state.h"

/* Leaves `out` zeroed if there is no such file, and after a failure. */
int saved_state_file_read(struct state_dir dir, struct saved_state *out,
                          struct err *e) CP_MUST_CHECK;
int saved_state_file_write(struct state_dir dir, const struct saved_state *saved,
                           struct err *e) CP_MUST_CHECK;
