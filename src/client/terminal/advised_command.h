/* The commands that messages advise. People paste them unread, into a shell whose variables may
 * name another cluster. So each command that changes something is printed here, and has a test that
 * pastes it: see tests/lib/paste.py.
 *
 * Never reprint the user's own command, which would lose its --dry-run: name the option to add.
 * Advise a deletion only of what the program has examined. */
#pragma once

#include "base/buf.h"

/* The words before a command, quoted for the shell. session_open fills them in. */
struct command_start {
    const char *program;
    bool removes_trees; /* the command that runs now */
    struct buf cluster; /* options that reach the same cluster, each after a space */
    struct buf account; /* options that log in as the same user, without the password */
};

/* Appends a command, and ends the line. `words` is ready for the shell. `last` gets quoted. */
void advised_command_add(struct buf *out, const struct command_start *start, const char *words,
                         struct span last);
/* The same for a command that logs in as root. */
void advised_command_add_for_root(struct buf *out, const struct command_start *start,
                                  const char *words, struct span last);

/* Appends a line that says how commands must begin, unless the program's name is enough. It follows
 * advice from the server, whose text is never edited, because it may hold keys and names. */
void advised_command_explain_start(struct buf *out, const struct command_start *start);
/* Prints a warning from the server, unless it is empty. That about guests gets our own command. */
void advised_command_print_warning(const struct command_start *start, struct span warning);
