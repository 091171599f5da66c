/* Files in the state directory of a destination, for any bytes.
 *
 * A service may read all that is below a directory, as Apache does with `Include conf.d/`. So such
 * a file consists of comments: lines of # and base64. */
#pragma once

#include "base/buf.h"
#include "base/err.h"

/* Replaces the file durably. Only we can read it. */
int state_file_write(int dir, const char *name, struct span bytes, struct err *e) CP_MUST_CHECK;
/* Appends the bytes. Fails with -ENOENT if the file is missing, and with ERR_MALFORMED if it is in
 * another format; `out` then has the file as it is. */
int state_file_read(int dir, const char *name, struct buf *out, struct err *e) CP_MUST_CHECK;
