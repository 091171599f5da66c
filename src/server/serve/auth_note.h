/* The file of --auth-note, which exists while authentication is enabled. It is outside the data
 * directory, so a server that has lost its data still knows that it must not start open. */
#pragma once

#include "server/options/options.h"

/* What the last call of auth_note_update has seen. */
enum auth_note_state { AUTH_NOTE_UNKNOWN, AUTH_NOTE_ENABLED, AUTH_NOTE_DISABLED };

/* Creates or removes the file at `path`, which may be empty, if `is_enabled` differs from `*state`.
 * A failure is only logged, because a server must also run on a read-only system. */
void auth_note_update(enum auth_note_state *state, const char *path, bool is_enabled);
/* For a server that is about to found an empty store. Returns ERR_USAGE if that store would be
 * open, although the earlier one was not. */
int auth_note_check_founding(const struct options *o, struct err *e) CP_MUST_CHECK;
