/* What pull knows of each path of its destination. The destination itself has the empty path.
 *
 * The ledger is stored in seven files of the state: see destination.h. It is read at the start of
 * each action. A change in memory counts once its file is stored, and the next read drops it
 * otherwise. */
#pragma once

#include "deliver/destination/state_file.h"
#include "deliver/files/path_table.h"

#include <sys/stat.h>

/* What a key was when pull last delivered it. An edit is made on that base, and lasts as long as
 * the base does. It is zeroed for a path that pull has not delivered. */
struct base {
    uint64_t sum;    /* ledger_sum of the bytes; 0 for a directory */
    uint64_t rest;   /* a hash of the permissions that are asked for, or of a directory's keys */
    uint64_t index;  /* of the round that has brought these two; 0 if that was a trial */
    mode_t writable; /* the permissions to write of group and others that the file may have */
};

#define BASE_WRITE_BITS ((mode_t)(S_IWGRP | S_IWOTH))
#define BASE_RELEASED   2 /* as `rest` after SIGHUP, it equals that of no key */

enum ledger_owner {
    OWNER_OTHERS,
    OWNER_SHARED, /* a directory of others that holds files of pull */
    OWNER_PULL,
};

/* A takeover makes a file of others ours, until it is known whether the change that needs it stays.
 */
enum ledger_takeover {
    TAKEOVER_NONE,
    TAKEOVER_OPEN,     /* the change is not yet accepted */
    TAKEOVER_ACCEPTED, /* it is, but pull may still go back from it */
};

struct ledger_facts {
    enum ledger_owner owner;
    enum ledger_takeover takeover;
    bool is_program; /* pull has made it executable, and takes away no other x */
    bool is_leaving; /* the change under way removes it, so its absence is no edit */
    struct base base;
};

struct ledger_entry {
    struct path_entry entry;
    struct ledger_facts facts;
};

enum ledger_file {
    LEDGER_NAMES,
    LEDGER_PROGRAMS,
    LEDGER_CLAIMED,
    LEDGER_TAKEN,
    LEDGER_LEAVING,
    LEDGER_DELIVERED,
    LEDGER_SUMS,
    LEDGER_FILES
};

/* A zeroed ledger is empty. */
struct ledger {
    struct path_table entries;
    struct buf sums; /* sorted: of each file that pull has written, and of empty directories */
    /* A state without sums is that of release 3.0.0. Its files were written by this time, which is
     * 0 before the first delivery. */
    bool has_sums;
    struct timespec written_by;
    bool has_names, is_complete;   /* whether that file, and whether all files could be read */
    bool is_unstored;              /* a file could not be stored, so read it again */
    uint64_t stored[LEDGER_FILES]; /* a hash of each file; 0 if it is missing or empty */
};

static inline bool base_is_none(struct base base)
{
    return base.rest == 0;
}

/* Whether the key is the same. */
static inline bool base_is_same(struct base a, struct base b)
{
    return a.sum == b.sum && a.rest == b.rest;
}

/* Whether the base is one of a file or a directory, as `mode` is. */
static inline bool base_has_type(struct base base, mode_t mode)
{
    return !base_is_none(base) && (base.sum == 0 ? S_ISDIR(mode) : S_ISREG(mode));
}

/* For a state file. */
void base_encode(struct buf *out, struct base base);
struct base base_decode(struct reader *r);

/* ---- on disk ---- */

/* After a failure, `ledger` stays as it is if it has names. Otherwise it gets what can be read. */
int ledger_read(struct ledger *ledger, struct state_dir state, struct err *e) CP_MUST_CHECK;
/* Durably, and only if the file would change. */
int ledger_store(struct ledger *ledger, struct state_dir state, enum ledger_file file,
                 struct err *e) CP_MUST_CHECK;
void ledger_fini(struct ledger *ledger);

/* ---- in memory ---- */

/* The facts of an unknown path are zeroed. */
struct ledger_facts ledger_get(const struct ledger *ledger, struct span path);
struct ledger_facts *ledger_edit(struct ledger *ledger, struct span path);
/* Also lists the directories of others that lead to the path. */
void ledger_set_owner(struct ledger *ledger, struct span path, enum ledger_owner owner);
/* The path, and all below it, belong to others. */
void ledger_disown(struct ledger *ledger, struct span path);
/* Whether pull has written nothing below the top. */
bool ledger_owns_nothing(const struct ledger *ledger);

/* A sum stands for a path with its type and its bytes. */
uint64_t ledger_sum(struct span path, mode_t type, struct span bytes);
/* The sum that marks a directory which held no file when pull found it. */
uint64_t ledger_sum_of_empty(struct span path);
bool ledger_has_sum(const struct ledger *ledger, uint64_t sum);
/* `sums` is an array in any order. */
void ledger_set_sums(struct ledger *ledger, const struct buf *sums);
/* Whether pull has written the bytes of the file at `path`. */
bool ledger_has_written(const struct ledger *ledger, struct span path, const struct statx *status,
                        uint64_t sum);
