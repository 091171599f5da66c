/* Finds the plain text that somebody has left in a source after editing a secret. Pure. */
#pragma once

#include "client/tree/tree.h"

/* Returns the first entry that would replace ciphertext with plain text, or would be a new plain
 * NAME beside NAME.age; or NULL. `*reason` then continues a sentence that begins with its key. */
const struct tree_node *plain_text_find(const struct tree *wanted, const struct tree *present,
                                        const char **reason);
