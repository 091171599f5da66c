/* time_note: DATA-DIR/member/time, from which a start goes on with the cluster's time. A note need
 * not be synced: after a crash of the machine an older one will do. */
#pragma once

#include "base/clock.h"
#include "base/err.h"
#include "storage/disk/diskio.h"

#include <stdbool.h>

struct time_file {
    const struct diskio *io;
    int fd;
};

/* Opens or creates the file. *NOTE: what it holds. After a failure F is closed. */
int time_file_open(struct time_file *f, const struct diskio *io, const char *path,
                   struct time_note *note, struct err *e) CP_MUST_CHECK;
void time_file_close(struct time_file *f);
static inline bool time_file_is_open(const struct time_file *f)
{
    return f->io != NULL;
}
/* 0 or -errno. */
int time_file_write(const struct time_file *f, const struct time_note *note) CP_MUST_CHECK;
