/* target: a new data directory. It is made under names of its own, in part directories, and gets
 * the lasting ones when all of it is durable. What a run that was interrupted left in such a
 * directory is removed by the next one. */
#pragma once

#include "base/err.h"

#include <stdbool.h>

/* A directory, and the file beside it that its writer has locked. */
struct target_part {
    char *path, *lock; /* owned */
    int lock_fd;
    bool begun;
};

struct target {
    char *dir, *log;          /* owned; where it is to stand; LOG: NULL, within DIR */
    struct target_part data;  /* becomes DIR/member */
    struct target_part apart; /* of LOG, whose files move up into that */
    char *wal, *snap;         /* owned; where to write */
};

/* DIR, and LOG (NULL: within DIR), must be absent or empty. target_abort or target_commit ends it,
 * also after a failure. With IGNORES_OLD, DIR may hold folders named old-*: the manual tells
 * operators to move a member's data there. */
int target_begin(struct target *t, const char *dir, const char *log, bool ignores_old,
                 struct err *e) CP_MUST_CHECK;
/* On failure as target_abort. */
int target_commit(struct target *t, struct err *e) CP_MUST_CHECK;
/* Removes what was written. */
void target_abort(struct target *t);
