/* Commands that init prints for the user's shell. They are joined by &&, so that none runs after a
 * failure, whether they are pasted or run as a script. Pure.
 *
 * A member that is no service is handled by hand. A comment then takes the place of a command, and
 * the commands are not joined, because the user has work to do between them. */
#pragma once

#include "cli/init/member_list.h"

struct chain {
    const char *dir;                   /* init's directory */
    const struct member_list *members; /* after the change */
    struct buf lines;                  /* each begins with a zero byte */
    bool has_manual_step;
};

/* A machine has one service, so members that share a host are started by hand. */
bool chain_is_service(const struct chain *c, const struct planned_member *m);

/* Begins a line with `text`, and returns the buffer to which the caller may append the rest. */
struct buf *chain_add(struct chain *c, const char *text);
/* Appends a space and the member's URL to the last line. */
void chain_add_url(struct chain *c, const struct planned_member *m, enum member_port port);
/* Begins a command that goes only to this member. */
struct buf *chain_ask(struct chain *c, const struct planned_member *m);
void chain_start(struct chain *c, const struct planned_member *m);

/* Runs `copse service` with these words, if the member is a service. If they have single quotes,
 * they must be safe in double ones. */
void chain_on_host(struct chain *c, const struct planned_member *m, const char *words);
/* Sends these files of its directory to `copse service install`, if the member is a service.
 * `options` is empty or begins with a space. */
void chain_install(struct chain *c, const struct planned_member *m, const char *files,
                   const char *options);
/* Adds the task as a comment, if the member is no service. */
void chain_by_hand(struct chain *c, const struct planned_member *m, const char *task);

/* Appends the commands to `out`, after a sentence on how to run them, and empties the chain. */
void chain_flush(struct chain *c, struct buf *out);
