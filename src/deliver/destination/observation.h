/* What is on the disk, as far as a plan needs to know. One walk finds all of it.
 *
 * It enters the directories of pull, and those of others that a plan may need. Of any other
 * directory it only learns what kind of things are inside. Likewise, it reads only the files that
 * a plan may replace. */
#pragma once

#include "deliver/files/file_tree.h"
#include "deliver/files/files_access.h"
#include "deliver/files/path_table.h"

#define OBSERVATION_MAX_MIB 64 /* a larger file is not read, unless it may equal its key */

struct plan_input;

struct observed_file {
    struct path_entry entry;
    struct statx status;
    bool is_adoptable; /* by this round, which takes all that it can */
    /* Of a directory of others. */
    struct observed_inside {
        bool is_empty, has_files;
        bool is_all_ignored; /* if it is empty: all names that it can get */
    } inside;
    /* The rest is known if the file was read. */
    struct files_rights rights;  /* of a link: with --adopt those of its target, or the mode 0 */
    uint64_t sum;                /* ledger_sum of a file or a link */
    bool is_large, is_forbidden; /* `sum` is then that of the status */
    bool has_key_bytes, has_own_bytes;
};

struct observation {
    struct path_table files; /* empty if the destination is missing */
    uint32_t own_status;     /* changes with any file of pull; 0 if there is none */
    uint32_t others_status;  /* changes if a file of others comes or goes */
};

/* Where to look, and how closely. */
struct observer {
    int dir;          /* holds the tree, under the name of the destination */
    const char *path; /* of that tree, absolute and without links; only an adoption needs it */
    bool only_status; /* no file is read */
    /* A file that equalled its key then, and has not been written to since, is not read again. Or
     * NULL. */
    const struct observation *earlier;
};

/* After a failure, `out` has the files up to there. Finish it in any case. */
int observation_make(struct observation *out, const struct observer *how,
                     const struct plan_input *input, struct err *e) CP_MUST_CHECK;
void observation_fini(struct observation *seen);

static inline bool observed_can_be_copied(const struct observed_file *file)
{
    mode_t mode = file->status.stx_mode;

    return (S_ISREG(mode) || S_ISLNK(mode) || S_ISDIR(mode)) && !file_tree_is_mount(&file->status);
}
