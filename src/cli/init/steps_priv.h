/* What the steps of a move share with those of the other changes. */
#pragma once

#include "cli/init/chain.h"
#include "cli/init/change.h"

#define DATA "/var/lib/copse"
#define WAIT "status --wait 2m"

/* Warnings go to `out` at once, while commands collect in `chain`. So the user reads all warnings
 * before the first command. A warning is about what can lose data, lock out clients, open access or
 * leave a member stopped. Other advice would bury it, so it goes to `notes`, after the commands.
 * Scripts select the indented lines, so indent no advice. */
struct steps {
    struct buf *out, *notes;
    const struct planned_change *change;
    struct chain *chain;
    const char *key_checksum;
};

static inline bool is_service(const struct steps *s, const struct planned_member *m)
{
    return chain_is_service(s->chain, m);
}

/* The subject of a replacement or a move, as it is afterwards. */
static inline const struct planned_member *successor(const struct planned_change *c)
{
    return &c->after.members[c->after.n - 1];
}

static inline bool subject_leaves_host(const struct planned_change *c)
{
    if (c->kind == CHANGE_REPLACE || c->kind == CHANGE_MOVE)
        return strcmp(c->subject->at.host, successor(c)->at.host) != 0;
    return c->kind == CHANGE_REMOVE;
}

void steps_log_in(const struct steps *s);
/* Waits until the cluster would keep its majority without this member. */
void steps_wait_without(const struct steps *s, const struct planned_member *m);
void steps_stop(const struct steps *s, const struct planned_member *m);
/* Adds a command that fails unless the subject's old host has its key, if that key is known. */
void steps_check_old_host(const struct steps *s);
void steps_explain_check_of_old_host(const struct steps *s);
/* Tells the cluster, through the member `asked`, at which address `m` is reached. */
void steps_update_peer_url(const struct steps *s, const struct planned_member *asked,
                           const struct planned_member *m);

void steps_move_member(const struct steps *s);
