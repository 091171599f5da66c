/* index_file: how far exec-watch has come, kept from one run to the next: an index, and the cluster
 * that it is of. */
#pragma once

#include "base/buf.h"
#include "base/check.h"

#include <stdbool.h>
#include <stdint.h>

/* *INDEX is 0 if there is no such file yet. False: it cannot be read, and err says why. */
bool index_file_read(const char *path, uint64_t *index, struct buf *cluster_id) CP_MUST_CHECK;
/* Replaces the file. False: it cannot be written, and err says why. */
bool index_file_write(const char *path, uint64_t index, struct span cluster_id) CP_MUST_CHECK;
