/* The list of what pull has written into a directory, so that it never deletes the files of others.
 * `work` is the directory that holds the list. Paths are relative, and each ends with a NUL. */
#pragma once

#include "deliver/destination/state_file.h"
#include "deliver/inputs/content.h"

#include <jansson.h>

/* Sets `*set` to an object with the paths as its keys, also on failure. The caller releases it. */
int written_names_read(struct state_dir work, json_t **set, struct err *e) CP_MUST_CHECK;
/* Fails if one of `paths` is not in that set. */
int written_names_check(const json_t *set, struct span paths, struct err *e) CP_MUST_CHECK;
/* Durably replaces the list with the paths of `content`, which may be NULL, and `old_paths`. */
int written_names_store(struct state_dir work, const struct content *content, struct span old_paths,
                        struct err *e) CP_MUST_CHECK;
