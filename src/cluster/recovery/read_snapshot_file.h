/* read_snapshot_file: a whole snapshot file back into what it was written from. Any thread. */
#pragma once

#include "base/memory/memory_budget.h"
#include "data/codec/load.h"
#include "storage/disk/snapfile.h"

#include <stdatomic.h>

struct snapload {
    const struct diskio *io;
    const char *path;
    const struct snapfile_id *id; /* what its name says, checked; NULL: nothing */
    const atomic_bool *stop;      /* looked at before each piece; NULL: nobody stops it */
    const struct memory_budget *memory; /* ERR_FULL if it does not fit; NULL: no limit */
    /* DONE of ALL bytes are read; NULL: a line of the log tells it once a second. */
    void (*progress)(const void *ctx, uint64_t done, uint64_t all);
    const void *ctx;
};

/* Reads a whole snapshot. ERR_CORRUPT, ERR_VERSION and others name the file; ERR_STOPPED once it is
 * stopped. *OUT is zeroed on failure. */
int snapshot_file_load(const struct snapload *what, struct load_result *out, uint64_t *bytes,
                       struct err *e) CP_MUST_CHECK;
/* Returns true if the checksum in the file's last line is wrong or missing, which proves damage.
 * Returns false if the file cannot be read. */
bool snapshot_file_is_damaged(const struct diskio *io, const char *path);
/* As snapshot_file_load, and keeps nothing (load_new_check): with little memory. */
int snapshot_file_check(const struct snapload *what, struct load_result *out, uint64_t *bytes,
                        struct err *e) CP_MUST_CHECK;
