/* Finds the plain text that somebody has left in a source after editing a secret. Pure. */
#pragma once

#include "client/requests/fetch_tree.h"
#include "client/tree/tree_input.h"

/* Returns the first entry that would replace ciphertext with plain text, or would be a new plain
 * NAME beside NAME.age; or NULL. `*reason` then continues a sentence that begins with its key. */
const struct tree_entry *plain_text_find(const struct tree_input *wanted,
                                         const struct fetched_tree *present, const char **reason);
