/* Replaces a file of settings, and keeps the old one. Unlike durable_file_replace, this sets the
 * owner before the file appears, and leaves an operator's NAME.new alone. */
#pragma once

#include "base/err.h"
#include "base/span.h"

#include <sys/types.h>

struct file_access {
    mode_t mode;
    uid_t uid;
    gid_t gid;
};

/* Creates or replaces the absolute PATH in one durable step. An old file stays as PATH.old-SECONDS,
 * and unless REPORT is false, a line on standard output says so. */
int replace_file(const char *path, struct span bytes, struct file_access access, bool report,
                 struct err *e) CP_MUST_CHECK;
/* Creates a directory that everybody may read, unless it exists. */
int replace_ensure_directory(const char *path, struct err *e) CP_MUST_CHECK;
