/* Reads what is left of a damaged log, so that a person can look at it. Each record is verified by
 * itself. Nothing shows that the records form one history, so no member may start from them. */
#pragma once

#include "storage/disk/wal.h"

struct salvage {
    const char *dir;
    const struct diskio *io;
    /* The last record that wal_look has delivered. With a NULL file, the whole log is read. */
    struct wal_place after;
    /* As in struct wal_look. An error ends the reading. */
    int (*record)(void *ctx, const struct wal_place *place, const struct wal_record *r,
                  struct err *e);
    /* Learns of each part that cannot be read. */
    void (*skipped)(void *ctx, const struct err *why);
    void *ctx;
};

/* Changes nothing. Fails only if the directory cannot be listed, or if `record` fails. */
int salvage_log(const struct salvage *s, struct err *e) CP_MUST_CHECK;
