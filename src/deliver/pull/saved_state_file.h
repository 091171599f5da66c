/* The memory of a machine, as the file `machine` in the state directory of its destination. */
#pragma once

#include "deliver/destination/state_file.h"
#include "deliver/machine/saved_state.h"

/* Leaves `out` zeroed if there is no such file, and after a failure. */
int kept_memory_read(struct state_dir dir, struct machine_memory *out, struct err *e) CP_MUST_CHECK;
int kept_memory_write(struct state_dir dir, const struct machine_memory *memory,
                      struct err *e) CP_MUST_CHECK;
