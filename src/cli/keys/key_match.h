/* key_match: the option --match of ls and rm. It filters the listing of a directory, so rm removes
 * what ls shows with the same options. */
#pragma once

#include "client/session/session.h"
#include "client/tree/key_node.h"

#define KEY_MATCH_OPTION(help)                                                                     \
    {.name = "match", .kind = OPT_LIST, .value_name = "pattern", .text = (help)}

/* Returns the filter for the reader of a listing of `dir`. Without --match, it passes all keys. */
struct key_filter key_match_of(const struct opts *o, const char *dir);
/* Prints why a pattern is refused. */
enum exit_status key_match_check(const struct opts *o) CP_MUST_CHECK;
/* Whether a pattern names subdirectories, so that it needs a recursive listing even without -r. */
bool key_match_has_path(const struct opts *o);
/* Whether `dir` is the root, and a pattern such as * or [!.]* spells out no part of a name. */
bool key_match_takes_whole_store(const struct opts *o, const char *dir);
/* Call it if `key` is missing. If its name has a star, this prints the command with --match. */
void key_match_advise(const struct session *s, const struct opts *o, const char *key);
/* The same after a removal, which is about to end with `status`. */
void key_match_advise_removal(const struct session *s, const struct opts *o, const char *key,
                              enum exit_status status);
