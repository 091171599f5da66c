/* Checks a tar archive before root lets tar unpack it. tar would create links and devices, and it
 * accepts an archive that is cut between two files. A forged size can hide an entry from this
 * check, so unpack into a private directory, and look at the type of each file again. */
#pragma once

#include "base/err.h"
#include "base/span.h"

/* Returns 0 if BYTES are one whole archive that has only files and directories. */
int archive_check(struct span bytes, struct err *e) CP_MUST_CHECK;
