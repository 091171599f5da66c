/* Lets the same commands work for root, and for a user whose sudo may ask for a password.
 *
 * sudo reads that password from a terminal, which `ssh -t` provides. Such a session cannot also
 * carry an archive, so an earlier session leaves the archive in a private temporary file. The next
 * command deletes that file before anything else can fail, and before sudo asks. */
#pragma once

#include "base/err.h"
#include "client/session/command.h"

/* Saves the archive on standard input, in place of any earlier one of this user. */
int login_receive(struct err *e) CP_MUST_CHECK;
/* Makes that archive the standard input, and deletes its file. */
int login_take_received(struct err *e) CP_MUST_CHECK;
/* Replaces this process by the same subcommand under sudo. Returns only after a failure. */
int login_become_root(const char *subcommand, const struct opts *o, struct err *e) CP_MUST_CHECK;
