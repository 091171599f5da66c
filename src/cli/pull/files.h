/* Content as files and directories: compares, writes and removes them.
 *
 * Every step goes from an open directory to one name in it, and follows no link. So neither a key
 * nor the owner of the files can lead us elsewhere. */
#pragma once

#include "base/buf.h"
#include "cli/pull/content.h"

#include <sys/stat.h>

#define FILES_DEPTH_MAX 100 /* each level takes a descriptor */

/* Overrides what existing files have, and what new ones would get. */
struct files_access {
    bool has_user, has_group, has_mode;
    uid_t user;
    gid_t group;
    mode_t mode; /* of files; directories get x with each r */
};

/* What exists in the place of one node. */
struct files_found {
    struct stat status; /* st_mode is 0 if there is nothing of that kind */
    struct buf acl;
    bool has_same_bytes;
};

/* Existing files beside the content that is to replace them. The caller sets the first two fields.
 */
struct files {
    const struct content *content;
    const struct files_access *access;
    struct files_found *found; /* one for each node */
    struct buf paths;          /* all that exist below the top, each with a NUL */
    bool differ;
};

/* Looks at `name` in `dir`, which may be missing. Fails for a key that no file can be named after,
 * and for what cannot be replaced: a link, a special file, a mount point, a top of the other kind.
 */
int files_compare(struct files *f, int dir, const char *name, struct err *e) CP_MUST_CHECK;
/* After files_compare: writes the content as the new `name` in `dir`, and syncs it. */
int files_write(const struct files *f, int dir, const char *name, struct err *e) CP_MUST_CHECK;
void files_fini(struct files *f);

/* Removes `name` and all below it, if it exists. Returns 0 or -errno. */
int files_remove(int dir, const char *name) CP_MUST_CHECK;

#define FILES_NOT_REPLACEABLE "pull to another path, and copy from there with --reload"
