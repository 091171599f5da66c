/* Quoting for sh: for the scripts that we write, and the commands that messages advise. */
#pragma once

#include "base/buf.h"

/* Whether `word` means the same to sh with any quotes and with none. */
bool shell_word_is_plain(struct span word);
/* Appends `word` in single quotes, so that sh reads exactly these bytes. */
void shell_quote(struct buf *out, struct span word);
/* Appends a word of a command that a message advises, in quotes only if it needs them. A word that
 * a terminal cannot show becomes (NAME), which the shell refuses. */
void shell_word(struct buf *out, struct span word);
