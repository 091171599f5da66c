/* What a machine keeps in the state directory of its destination: the file `machine` with its
 * memory, and `way-back`. A pull that has neither --health nor a trial writes none of them. */
#pragma once

#include "cli/inputs/inputs.h"
#include "cli/machine/machine.h"

/* Leaves `out` zeroed if there is no such file, and after a failure. */
int kept_memory_read(int dir, struct machine_memory *out, struct err *e) CP_MUST_CHECK;
int kept_memory_write(int dir, const struct machine_memory *memory, struct err *e) CP_MUST_CHECK;

struct way_back {
    uint64_t version;
    struct inputs *files;  /* one input, without content if there were no files */
    struct inputs *inputs; /* that they were made of; NULL if unknown */
};

/* Fails with -ENOENT if there is none. Call way_back_fini in any case. */
int way_back_read(int dir, struct way_back *out, struct err *e) CP_MUST_CHECK;
/* Writes nothing if the file says the same. `inputs` may be NULL. */
int way_back_write(int dir, uint64_t version, const struct inputs *files,
                   const struct inputs *inputs, struct err *e) CP_MUST_CHECK;
bool way_back_is_missing(int dir);
int way_back_remove(int dir, struct err *e) CP_MUST_CHECK;
void way_back_fini(struct way_back *way_back);
