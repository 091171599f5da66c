/* Decides what a round does with each path of a destination. Pure.
 *
 * A path is due if its key differs from its base in the ledger; that of a directory includes all
 * keys below it. Unless the rules keep edits, every path is due. An edit is any difference from
 * what pull has written, also another type or a deletion. It is derived, and never recorded.
 *
 *     key      pull wrote  on disk                default       --shared  first --adopt
 *     none     nothing     in no key's way        leave, report leave     copy, remove
 *     new      nothing     nothing                write         write     write
 *     new      nothing     in the way             copy, write   refuse    copy, write
 *     not due  it          anything               leave, and report an edit
 *     due      it          as written, or missing write if it differs
 *     due      it          edited                 copy, write
 *     a file   it          a directory with files copy, write   refuse
 *                          of others
 *     deleted  it          as written, or missing remove
 *     deleted  it          edited, or a link      copy, remove
 *     deleted  it          a directory with files remove only the files of pull
 *                          of others
 *
 * Directories merge, and one that held no file when pull found it stays. Last, each file is closed
 * as far as its key asks, also an edit that stays. A first pull without --adopt refuses all files.
 *
 * Going back is such a plan too. Its target is `before`, laid over the proven content. Edits that
 * are newer stay, unless the failed change has altered their keys. It refuses no file of others. */
#pragma once

#include "deliver/destination/before.h"
#include "deliver/destination/ignored.h"
#include "deliver/destination/observation.h"

#define PLAN_NOT_REPLACEABLE "pull to another path, and copy from there with --reload"

enum plan_purpose {
    PLAN_DELIVER,
    PLAN_GO_BACK,
    PLAN_INSPECT, /* without content, and no path is due. It finds edits and added files */
};

/* What becomes of the files of others. */
enum plan_others {
    OTHERS_REPLACED_IF_NEEDED,
    OTHERS_REFUSED_IF_NEEDED,
    OTHERS_ALL_REFUSED,
    OTHERS_ALL_ADOPTED,
};

struct plan_rules {
    enum plan_purpose purpose;
    enum plan_others others;
    const char *name; /* of the destination */
    const struct files_access *access;
    struct ignored ignored;
    bool is_shared, keeps_edits;
    bool is_first, adopts; /* the first delivery; with --adopt */
    bool has_succeeded;    /* a round, with its bake, on this destination */
    uint64_t index;        /* of the content; 0 for a trial, which has none yet */
    gid_t stage_group;     /* new directories inherit it, also if we cannot give it; or 0 */
};

struct plan_input {
    struct plan_rules rules;
    const struct tree_node *content; /* NULL: no files */
    const struct ledger *ledger;
    const struct before *before; /* what a failed change has replaced; or NULL */
    const struct before *closed; /* the rights that private files had; or NULL */
};

enum plan_action {
    PLAN_NOTHING,   /* there is no file, and none comes */
    PLAN_LEAVE,     /* a file of others, or a directory that stays for such files */
    PLAN_KEEP_EDIT, /* also for all paths below an edit */
    PLAN_SAME,
    PLAN_WRITE,
    PLAN_REMOVE,
};

/* It borrows from the input and the observation. */
struct round_step {
    struct path_entry entry;
    /* What is known. Each pointer may be NULL. */
    const struct tree_node *key;
    const struct observed_file *found;
    const struct saved_file *saved;
    struct ledger_facts known;

    /* What that means. */
    bool is_ours;              /* `found` is pull's, or this plan takes it */
    bool is_taken;             /* from others */
    bool is_refused, is_added; /* a file of others; of such a directory, only the top is */
    bool is_edited;
    mode_t added_bits;        /* the permissions to write that are an edit */
    bool is_shared_directory; /* --shared leaves its rights alone */
    bool was_empty;           /* a directory that held no file when pull found it */

    /* What is to be done. */
    enum plan_action action;
    bool needs_copy;
    bool restores; /* the target is `saved`, and not the key */
    mode_t type;   /* of the target; 0 if that is nothing */
    struct span bytes;
    struct files_rights rights; /* as in struct new_file; of an edit that stays, only the mode */
    bool inherits;

    /* The ledger, once the change is accepted. */
    enum ledger_owner owner;
    struct base base;
    bool measures_writable; /* `base.writable` follows from the mode that the file gets */
};

struct round_plan {
    struct plan_input input;
    struct path_table steps; /* never without its top */
    bool differs;            /* a file is written or removed */
    bool takes, refuses;     /* files of others */
    bool leaves_files;       /* an exchange would take them away */
    bool has_edits;          /* some stay or return */
    bool top_stays;          /* a directory that cannot be exchanged: a mount, or not ours */
};

/* Fails for a key that no file can be named after, and for what pull never replaces: a special
 * file, a mount point other than a directory at the top, and a top that is a link or of the other
 * type. Files of others only set `refuses`, so that the caller can name them all at once. Finish
 * `out` in any case. */
int round_plan_make(struct round_plan *out, const struct plan_input *input,
                    const struct observation *seen, struct err *e) CP_MUST_CHECK;
void round_plan_fini(struct round_plan *plan);

static inline struct round_step *plan_top(const struct round_plan *plan)
{
    return path_table_top(&plan->steps);
}

/* Returns NULL if there is no such step, or no plan. */
static inline const struct round_step *plan_find(const struct round_plan *plan, struct span path)
{
    return plan != NULL ? path_table_find(&plan->steps, path) : NULL;
}

/* The type of what is in place, or 0. */
static inline mode_t plan_found_type(const struct round_step *step)
{
    return step->found != NULL ? step->found->status.stx_mode & S_IFMT : 0;
}

/* Whether the path is part of the new content. `step` may be NULL. */
static inline bool plan_stages(const struct round_step *step)
{
    return step != NULL && (step->action == PLAN_SAME || step->action == PLAN_WRITE);
}

/* Whether both plans do the same with each path. */
bool plan_is_same(const struct round_plan *a, const struct round_plan *b);
/* Sets `out` to the paths of the added files, each with a NUL, as a report takes them. */
void plan_list_added(const struct round_plan *plan, struct buf *out);
/* Appends a line for each existing file whose mode or owner changes, which begins with `dest`. */
void plan_describe_rights(const struct round_plan *plan, const char *dest, struct buf *out);
/* Whether a directory that stays gives new files a group that our copy of it cannot give. */
bool plan_loses_group(const struct round_plan *plan);
