/* snapshot_file: a file of etcd's directory member/snap: a checksum, the place in the log, and the
 * store as JSON. */
#pragma once

#include "storage/etcd/mapped_file.h"

#include <stdint.h>

struct snapshot_file {
    struct mapped_file file;
    struct span json; /* valid; borrows from the file */
    uint64_t last_index, last_term;
    uint64_t learner_id; /* 0: none. etcd allows only one */
};

/* ERR_CORRUPT: it is empty, cut or damaged. */
int snapshot_file_open(struct snapshot_file *s, const char *path, struct err *e) CP_MUST_CHECK;
void snapshot_file_close(struct snapshot_file *s);
