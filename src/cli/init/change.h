/* What one run of init does to the list of members. Pure.
 *
 * The files and the printed steps both follow from the two lists. A member that only `before` has
 * is removed, and one whose address differs has moved. The members that join without data are at
 * the end of `after`, in the order in which they join. */
#pragma once

#include "cli/init/member_list.h"

enum change_kind {
    CHANGE_ADD, /* also creates the cluster, if `before` is empty */
    CHANGE_RENEW,
    CHANGE_REPLACE,
    CHANGE_MOVE,
    CHANGE_REMOVE,
    CHANGE_REBUILD, /* the first member continues alone, and the others join it */
    CHANGE_KINDS
};

/* The option for each kind, without its dashes. */
extern const char *const change_options[CHANGE_KINDS];

struct planned_change {
    enum change_kind kind;
    /* An option has named the kind. Without one, members may be added before the first member's
     * first start, for which it still needs the state "new". */
    bool cluster_exists;
    struct member_list before, after;
    size_t first_joining; /* in `after` */
    /* The member of `before` that is replaced, moved or removed, or that continues alone. */
    const struct planned_member *subject;
};

/* Fills in the rest from `kind`, `before` and the members on the command line, of which only a
 * renewal may have none. Returns ERR_USAGE with the reason. */
int change_read(struct planned_change *c, const char *const *words, size_t n,
                struct err *e) CP_MUST_CHECK;
/* Appends a comment for admin/members, with the option and the members before this change. */
void change_write_record(struct buf *out, const struct planned_change *c);
/* Returns that line of admin/members without its end, or nothing. */
struct span change_find_record(struct span members);
/* Adds the members of a record to `before`. Returns false if the record is missing or invalid. */
bool change_read_record(struct member_list *before, struct span record);
/* If `words` and the kind of `c` repeat the recorded change, which has led to `c->before`, returns
 * that change, for mem_free. Otherwise returns NULL. */
struct planned_change *change_recall(const struct planned_change *c, struct span record,
                                     const char *const *words, size_t n);
/* Whether `before` lacks this member of `after`, or has it at another address. */
bool change_is_new_address(const struct planned_change *c, const struct planned_member *m);
/* Whether a cluster of one member gets more. */
bool change_outgrows_one(const struct planned_change *c);
