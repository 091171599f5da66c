/* The path that pull keeps up to date. It is replaced in one step, and that step can be undone,
 * also after a crash. All state is beside it, in .NAME.copse:
 *
 *     marks      struct destination_marks as one line; holds the flock
 *     names      the paths that pull has written into a directory, each with a NUL
 *     new/NAME   the new content; after an exchange, the old content
 *     old        a second link to the old file, while the new one is unchecked
 *
 * A change is: stage, replace, perhaps accept, and in any case finish. */
#pragma once

#include "cli/pull/files.h"

struct destination_marks {
    uint64_t index;           /* of the last successful round */
    uint64_t unchecked_inode; /* of content that is taken back unless it is accepted; or 0 */
    bool reload_due;          /* not counting unchecked content */
};

struct destination {
    struct buf name;
    struct buf staged_path, marks_path; /* absolute */
    int parent, work, stage, marks_file;
    struct destination_marks marks;
};

/* Locks the destination, and finishes the change of a pull that was killed. A failure leaves it
 * closed. */
int destination_open(struct destination *d, const char *path, struct err *e) CP_MUST_CHECK;
/* False if opening failed, or if the state was removed or moved since. */
bool destination_is_open(const struct destination *d);
void destination_close(struct destination *d);

/* Compares, and if `files->differ`, writes the new content to `staged_path`. */
int destination_stage(struct destination *d, struct files *files, struct err *e) CP_MUST_CHECK;
/* Puts the staged content in place. A reload becomes due now, or when it is accepted. */
int destination_replace(struct destination *d, const struct files *files, bool unchecked,
                        struct err *e) CP_MUST_CHECK;
/* Keeps the content that is in place, which must be that of `files`. */
int destination_accept(struct destination *d, const struct files *files,
                       struct err *e) CP_MUST_CHECK;
/* Takes unchecked content back, and removes the content that is not in place. */
int destination_finish(struct destination *d, struct err *e) CP_MUST_CHECK;
/* Stores the marks durably. */
int destination_mark(struct destination *d, struct destination_marks marks,
                     struct err *e) CP_MUST_CHECK;
