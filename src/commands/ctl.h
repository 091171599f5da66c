/* ctl: the command line client, word for word what `etcdctl` says in v2 mode.
 * It runs every command but the server.
 *
 * How the program's main tells client from server, argv[0] aside:
 *   called through a link named etcdctl     ctl_main
 *   ctl_claims(argc, argv, ...)             ctl_main
 *   anything else                           not the client's */
#pragma once

#include "base/span.h"

#include <stdbool.h>

/* Runs the client. argv[0] is the program's name, shown in help texts without its directories;
 * behind it stand global options, the command, its options and arguments. Returns the exit status,
 * as etcdctl does; `watch`, `exec-watch` and `cluster-health --forever` may end the process
 * themselves, at SIGINT. */
int ctl_main(int argc, char **argv);

/* Whether WORD names a command of the client: "get" … "auth". Not "help" and not "h". */
bool ctl_knows(const char *word);

/* Whether a name without its dashes is a flag of the server, or a slip for one. */
typedef bool ctl_flag_test(struct span name);

/* Whether these words are for the client: global options of the client, each with its value, are
 * skipped (up to `--`), and a word stands behind them, which the client tells about when it is no
 * command; without such options it must be one. `help` (or `h`) counts when the word behind it is
 * such a command: `copse help get` is ours, `copse help` is not. A word that is an option but none
 * of the client's ends the search with false, so `copse
 * --name n1` stays the server's, and so do options without any command. Only a slip for an
 * option of the client, or an option of neither program, is ours if a command follows. */
bool ctl_claims(int argc, char **argv, ctl_flag_test *is_for_server);
