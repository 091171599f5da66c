/* password: asks for one, reads one from a file, or makes one. Results are for mem_free. */
#pragma once

#include "base/buf.h"

#define PASSWORD_INPUT_BYTES 4096 /* of a file, or of a line on standard input */

/* Returns the only line of the file, or NULL with the reason in WHY. */
char *password_read(const char *path, struct buf *why);
/* 128 random bits, in characters that need no quoting in a shell or URL. */
char *password_generate(void);

/* Prints PROMPT on out, reads one line of standard input without echo, prints a line end. Gives the
 * line without its end ("" at the end of input). Ctrl-C on a terminal ends the process with status
 * 255, the echo back on. Returns NULL, with the reason in WHY, if the line is too long. */
char *password_ask(const char *prompt, struct buf *why);
