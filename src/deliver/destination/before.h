/* The files as they were just before a change, so that going back can restore them.
 *
 * The way back has the bytes of the keys. Two more files of the state have the rest: `rights` has
 * each file and directory with its mode, owner and ACL, and `edits` has the links, the deletions,
 * and the bytes that pull has not written. `edits` lasts until the change is final. It never has a
 * directory, because release 3.2.0 would restore that as a file.
 *
 * `closed` is like `rights`, for the files that others may not read. It outlasts them, so that a
 * private file which was removed returns as a private one. */
#pragma once

#include "deliver/destination/ledger.h"
#include "deliver/files/files_access.h"

struct round_plan;

struct saved_file {
    struct path_entry entry;
    mode_t type; /* 0 for a deletion, or if it is unknown */
    bool has_rights;
    struct files_rights rights;
    bool holds_others; /* a directory with a saved file of others */
    /* From `edits`. */
    bool is_edit;
    struct base base; /* none for a file of others */
    struct span bytes;
    uint64_t sum;
    bool is_large; /* `bytes` is the path of a hard link to it, relative to the state */
};

/* It begins zeroed. */
struct before {
    struct path_table files;
    bool has_edits; /* `edits` was read. Without it, only the rights of the keys' files count */
    struct buf rights_file, edits_file;
};

/* A missing file has no entries. After a failure, `out` has what could be read. */
int before_read_rights(struct before *out, struct state_dir state, struct err *e) CP_MUST_CHECK;
/* Call it second. A damaged file has the entries up to the damage. */
int before_read_edits(struct before *out, struct state_dir state, struct err *e) CP_MUST_CHECK;
/* Reads `closed`, but takes only the paths of `content`, which may be NULL. */
int before_read_closed(struct before *out, struct state_dir state, const struct tree_node *content,
                       struct err *e) CP_MUST_CHECK;
void before_fini(struct before *before);

enum before_saving {
    BEFORE_PROVEN,   /* the files in place are the way back */
    BEFORE_UNPROVEN, /* they may lack files of the way back, whose saved rights stay */
    BEFORE_BAKING,   /* they belong to an earlier change. Only what this one takes is added */
};

/* Saves all that pull owns, and that `plan` will take. `parent` holds the destination. */
int before_save(struct state_dir state, int parent, const struct round_plan *plan,
                enum before_saving saving, struct err *e) CP_MUST_CHECK;
/* Brings `closed` up to date. The plan must have it among its input. */
int before_save_closed(struct state_dir state, const struct round_plan *plan,
                       struct err *e) CP_MUST_CHECK;
int before_forget_edits(struct state_dir state, struct err *e) CP_MUST_CHECK;
int before_forget_rights(struct state_dir state, struct err *e) CP_MUST_CHECK;
