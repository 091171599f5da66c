/* Scripts match the errors in reports, and in what push, pull and rollout print of them on standard
 * output. So those keep the wording that was released, also where standard error says it better. */
#pragma once

#include "base/buf.h"

#define WORDING_EDIT_STAYS                                                                         \
    "the edit stays until a key changes, or pull or its server restarts. To restore the files "    \
    "now, send SIGHUP to pull, as with: systemctl reload copse-pull@NAME"
#define WORDING_REFUSES "refuses this change. Push a fix, or send SIGHUP to retry"
#define WORDING_DEST_IS_FILE                                                                       \
    "is a file, but the key is a directory; to write its keys as one file, add --format json. If " \
    "push has split your file into these keys, push it again with --format raw --delete"
#define WORDING_DEST_IS_DIRECTORY                                                                  \
    "is a directory, but the content is one file; name a file in it, or move the directory away"

/* Appends `error` as a report has it. */
void wording_as_released(struct buf *out, const char *error);
