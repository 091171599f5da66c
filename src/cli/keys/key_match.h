/* key_match: the option --match of ls and rm. It filters the listing of a directory, so rm removes
 * what ls shows with the same options. */
#pragma once

#include "client/session/session.h"
#include "client/tree/path_pattern.h"

#include <jansson.h>

#define KEY_MATCH_OPTION(help)                                                                     \
    {.name = "match", .kind = OPT_LIST, .value_name = "pattern", .text = (help)}

struct key_match {
    struct path_patterns patterns; /* none without --match */
    size_t top_bytes;              /* of each listed key, which name the directory */
};

struct key_match key_match_of(const struct opts *o, const char *dir);
/* Prints why a pattern is refused. */
enum exit_status key_match_check(const struct opts *o) CP_MUST_CHECK;
/* Whether a pattern names subdirectories, so that it needs a recursive listing even without -r. */
bool key_match_has_path(const struct opts *o);
/* Whether `dir` is the root, and a pattern such as * spells out no part of a name. */
bool key_match_takes_whole_store(const struct opts *o, const char *dir);
bool key_match_has(const struct key_match *m, struct span key);
/* Keeps only those nodes below `dir` that match, and the directories that lead to them. */
void key_match_prune(const struct key_match *m, const json_t *dir);
/* Call it if `key` is missing. If its name has a star, this prints the command with --match. */
void key_match_advise(const struct session *s, const struct opts *o, const char *key);
/* The same after a removal, which is about to end with `status`. */
void key_match_advise_removal(const struct session *s, const struct opts *o, const char *key,
                              enum exit_status status);
