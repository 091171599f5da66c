/* Checks a tar archive before root lets tar unpack it. tar would create links and devices, and it
 * accepts an archive that is cut between two files. A forged size can hide an entry from this
 * check, so unpack into a private directory, and look at the type of each file again. */
#pragma once

#include "base/buf.h"
#include "base/err.h"

#define ARCHIVE_MAX_BYTES ((size_t)4 << 20)

/* Returns 0 if BYTES are one whole archive that has only files and directories. */
int archive_check(struct span bytes, struct err *e) CP_MUST_CHECK;
/* Reads such an archive from standard input. */
int archive_read_input(struct buf *out, struct err *e) CP_MUST_CHECK;
/* Sets the error for a result of file_read, and returns it. */
int archive_explain_read(int rv, struct err *e);
