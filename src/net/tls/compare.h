/* Compares a file of certificates with its successor, and with what a server shows. All texts are
 * PEM, and one that cannot be parsed has no certificates. */
#pragma once

#include "base/buf.h"

/* Appends an indented line that begins with LABEL for each CA of OLD whose key FRESH lacks. So a
 * renewed CA is not lost. */
void tls_compare_list_lost(struct span old, struct span fresh, const char *label, struct buf *out);
/* Whether the server at the connected socket FD shows the first certificate of CHAIN. This blocks
 * for up to two seconds, and the connection is of no use afterwards. */
bool tls_compare_is_shown(int fd, struct span chain);
