/* What `service install` changes in /etc/default/copse, whose variables win over copse.yaml. */
#pragma once

#include "base/buf.h"
#include "base/err.h"

struct variables_edit {
    /* The caller sets these two. */
    bool drops_identity; /* the variables of identity.h become comments */
    bool adds_existing;  /* so that a host without data founds no cluster */

    struct buf text;    /* of the new file */
    struct buf changes; /* a line for each, to tell the user */
};

/* Fills in `text` and `changes` from the text OLD. */
void variables_edit_apply(struct variables_edit *edit, struct span old);
/* The same from the host's file. Fails if that would change, but is read-only. */
int variables_edit_plan(struct variables_edit *edit, struct err *e) CP_MUST_CHECK;
/* Replaces the file if there are changes, and prints them. */
int variables_edit_write(struct variables_edit *edit, struct err *e) CP_MUST_CHECK;
void variables_edit_fini(struct variables_edit *edit);
