/* Judges a survey: one line of verdict, and what needs action. Pure. */
#pragma once

#include "api/status/survey.h"

#define DIAGNOSIS_LAG_ENTRIES      50000 /* about a second of writes at full load */
#define DIAGNOSIS_CERTIFICATE_DAYS 14
/* Free disk space that a member should have besides the room for one snapshot. */
#define DIAGNOSIS_DISK_BYTES (UINT64_C(256) << 20)

/* A new kind raises the alert CopseProblem by itself. */
enum problem_kind {
    PROBLEM_NONE,
    PROBLEM_ADDRESS,
    PROBLEM_CERTIFICATE,
    PROBLEM_CERTIFICATE_REFUSED,
    PROBLEM_DISK,
    PROBLEM_DISK_HANGS,
    PROBLEM_EVEN_MEMBERS,
    PROBLEM_LAG,
    PROBLEM_LOG_GONE,
    PROBLEM_MEMORY,
    PROBLEM_NO_LEADER,
    PROBLEM_OTHER_DATA,
    PROBLEM_REFUSED,
    PROBLEM_SLOW_DISK,
    PROBLEM_STARTING,
    PROBLEM_TWIN,
    PROBLEM_UNHEARD,
    PROBLEM_UNKNOWN,
    PROBLEM_UNREACHABLE,
    PROBLEM_UNSTARTED,
    PROBLEM_VERSIONS,
    PROBLEM_KINDS
};

extern const char *const diagnosis_kind_names[PROBLEM_KINDS];

struct diagnosis {
    bool is_healthy;
    struct buf verdict;
    struct buf problems;            /* JSON objects with commas in between; empty if all is well */
    unsigned counts[PROBLEM_KINDS]; /* of the problems that need action */
};

void diagnosis_make(struct diagnosis *d, const struct survey *s);
/* Returns true if this member's peer URLs differ from those that the cluster has for it, and no
 * other member is up. It then appends what is wrong, and what to do. Any thread. */
bool diagnosis_has_moved(const struct api *api, struct buf *message, struct buf *remedy);
void diagnosis_fini(struct diagnosis *d);
