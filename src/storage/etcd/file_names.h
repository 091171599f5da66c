/* file_names: etcd names the files of its log and its snapshots by two numbers,
 * 0000000000000002-000000000000a1b2.wal. */
#pragma once

#include "base/err.h"

#include <stddef.h>
#include <stdint.h>

struct file_name {
    char text[64];
    uint64_t first, second;
};

struct file_names {
    struct file_name *v; /* ascending */
    size_t n;
};

/* The files in DIR with names of that form that end with SUFFIX, such as ".wal". */
int file_names_read(struct file_names *names, const char *dir, const char *suffix,
                    struct err *e) CP_MUST_CHECK;
void file_names_fini(struct file_names *names);
