/* Completion for shells: `copse __complete WORD...` says what the last word can become. It reads
 * the tables of commands and flags, so the scripts in contrib/completion know none of them.
 *
 * The first line names what to offer, as one or more of these words:
 *   words                          the following lines, each WORD or WORD<tab>DESCRIPTION
 *   keys                           the following lines: a directory, as `ls -p` prints it
 *   files, directories, programs   what the shell finds by itself
 * The shell selects what matches. For --option=value, only the value is completed. */
#pragma once

#include <stdbool.h>
#include <stddef.h>

/* The type of options_next_flag, which lists the flags of `serve`. cli must not include server. */
typedef bool complete_next_flag(size_t *row, const char **flag, const char **argument,
                                const char **text);

/* `words` follow the name of the program. The last one is being typed, and may be empty. */
void complete_print(char **words, int count, complete_next_flag *next_flag);
