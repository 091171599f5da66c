/* Lets the same commands work for root, and for a user whose sudo may ask for a password.
 *
 * sudo reads that password from a terminal, which `ssh -t` provides. Such a session cannot also
 * carry an archive, so an earlier session leaves a process behind that holds the archive in its
 * memory. That process hands it out once, through a socket in the home directory, where no other
 * user can take the name. It exits after two minutes at the latest, so whatever fails, no private
 * key stays on the host. */
#pragma once

#include "base/err.h"
#include "client/session/command.h"

/* Reads the archive on standard input, holds it in place of any earlier one of this user, and
 * exits with status 0. Returns only after a failure. */
int login_receive(struct err *e);
/* Makes that archive the standard input, and the home directory the working directory. */
int login_take_received(struct err *e) CP_MUST_CHECK;
/* Replaces this process by the same subcommand under sudo. Returns only after a failure. */
int login_become_root(const char *subcommand, const struct opts *o, struct err *e) CP_MUST_CHECK;
