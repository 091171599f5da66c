/* Judges a survey: one line of verdict, and what needs action. Pure. */
#pragma once

#include "api/status/survey.h"

#define DIAGNOSIS_LAG_ENTRIES      50000 /* about a second of writes at full load */
#define DIAGNOSIS_CERTIFICATE_DAYS 14
/* Free disk space that a member should have besides the room for one snapshot. */
#define DIAGNOSIS_DISK_BYTES (UINT64_C(256) << 20)

struct diagnosis {
    bool is_healthy;
    struct buf verdict;
    struct buf problems; /* JSON objects with commas in between; empty if all is well */
};

void diagnosis_make(struct diagnosis *d, const struct survey *s);
/* Returns true if this member's peer URLs differ from those that the cluster has for it, and no
 * other member is up. It then appends what is wrong, and what to do. Any thread. */
bool diagnosis_has_moved(const struct api *api, struct buf *message, struct buf *remedy);
void diagnosis_fini(struct diagnosis *d);
