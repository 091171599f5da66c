/* The files of others that pull never reports, adopts or replaces. Paths are relative to the
 * destination. Pure. */
#pragma once

#include "deliver/files/exclude.h"

struct ignored {
    struct exclude exclude;
    const char *state; /* its name, if the state is in the destination; or NULL */
};

/* Whether --exclude or --state-dir reserve the path, so that no key may have it. */
bool ignored_by_options(const struct ignored *ignored, struct span path);
/* The same, or the path is a git repository, the state of a pull, or what NFS and FUSE leave in
 * place of a deleted file that is still open. A key may have such a name. */
bool ignored_has(const struct ignored *ignored, const char *path);
