/* password: asks for one, reads one from a file, or makes one. Results are for mem_free. */
#pragma once

#include "base/buf.h"

#define PASSWORD_INPUT_BYTES 4096 /* of a file, or of a line on standard input */
#define PASSWORD_PROMPT      "Password: "

#define PASSWORD_VARIABLE_UNUSED "COPSE_PASSWORD is not used, because a password file is named too."

/* COPSE_PASSWORD without a line end; empty if that is unset. It is not for mem_free. */
struct span password_from_variable(void);
/* Returns the only line of the file, or NULL with the reason in WHY. Further lines may hold only
 * white space. Spaces within the line are kept, because they can belong to the password. */
char *password_read(const char *path, struct buf *why);
/* For the message about a refused password: returns words such as "ends with a space", or NULL. */
const char *password_describe_slip(const char *password);
/* 128 random bits, in characters that need no quoting in a shell or URL. */
char *password_generate(void);

/* Reads one line of standard input without echo, and returns it without its end ("" at the end of
 * input). Returns NULL, with the reason in WHY, if the line is too long.
 *
 * If standard input is the controlling terminal, PROMPT appears there. Otherwise it is a line of
 * standard output, which scripts cut off. Ctrl-C restores the terminal, and interrupts the process
 * group. AS_ETCDCTL: the prompt is always on standard output, and Ctrl-C exits with status 255. */
char *password_ask(const char *prompt, bool as_etcdctl, struct buf *why);
/* Whether a person is likely to see a question: we are in the foreground of the terminal that
 * shows our standard error. */
bool password_has_person(void);
/* Asks on that terminal, whatever standard input is. Also returns NULL if nobody can be asked. */
char *password_ask_person(struct buf *why);
