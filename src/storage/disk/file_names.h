/* file_names: files that are named by two numbers, as 0000000000000002-000000000000a1b2.wal. Both
 * copse and etcd name their log files and snapshots so. */
#pragma once

#include "base/check.h"
#include "storage/disk/diskio.h"

#include <stdbool.h>

struct file_name {
    uint64_t first, second;
};

struct file_names {
    struct file_name *v; /* ascending; mem_free */
    size_t n;
};

/* SUFFIX is like ".wal". The caller frees the path. */
char *file_name_path(const char *dir, struct file_name name, const char *suffix);
bool file_name_parse(const char *text, const char *suffix, struct file_name *out);

/* Lists the files of that form in DIR. Returns 0 or -errno; free OUT->v in either case. */
int file_names_read(struct file_names *out, const struct diskio *io, const char *dir,
                    const char *suffix) CP_MUST_CHECK;
