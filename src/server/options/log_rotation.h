/* log_rotation: sets a log file aside when it has grown large, and removes old ones. The settings
 * and the names of the files are those of etcd 3.5. Main thread. */
#pragma once

#include "base/err.h"

#include <stdbool.h>
#include <stdint.h>

struct log_rotation {
    uint64_t max_bytes;
    uint64_t max_days, max_files; /* of those set aside; 0: any */
    bool local_time;              /* in their names; else UTC */
    bool compress;                /* asked for, and not done */
};

/* JSON: what --log-rotation-config-json takes. */
int log_rotation_parse(struct log_rotation *r, const char *json, struct err *e) CP_MUST_CHECK;
/* True: no file has this name now, and a new one is to be opened. What cannot be renamed or removed
 * is logged, and tried again the next time. */
bool log_rotation_check(const struct log_rotation *r, const char *path);
