/* With --allow-empty, a directory of keys that pull has delivered counts as empty once it has been
 * deleted. Git holds no empty directory, so that is how its last file is revoked.
 *
 * A server that has lost its keys must empty no machine. So the parent of the key must still exist,
 * and the servers must be those that had the directory, neither wiped nor restored since. The root
 * always exists, so it does not count as a parent. The file `origin` in the state of the
 * destination records the key and the servers. */
#pragma once

#include "deliver/destination/state_file.h"
#include "deliver/inputs/source.h"
#include "deliver/templates/recipe.h"

/* What the servers have said about KEY, the first input. */
struct key_origin {
    uint64_t founding_id; /* 0: they have none */
    uint64_t server_index;
    bool has_parent; /* false also if this rule is not for KEY */
};

/* Call it after a source_read that has succeeded, or has missed its only input. In that case it
 * sets `*inputs` to one without content. `e` changes only if it fails. */
enum exit_status deleted_directory_find_origin(struct source *source, const struct recipe *recipe,
                                               struct inputs **inputs, struct key_origin *out,
                                               struct err *e) CP_MUST_CHECK;
/* If KEY is such a directory, gives it empty content and clears `why`. Without --allow-empty, it
 * sets `why` to the choices instead. */
void deleted_directory_take(struct state_dir state, const struct recipe *recipe,
                            const struct key_origin *origin, struct inputs *inputs,
                            struct err *why);
/* Records that these inputs have been delivered. */
int deleted_directory_note(struct state_dir state, const struct recipe *recipe,
                           const struct key_origin *origin, const struct inputs *inputs,
                           struct err *e) CP_MUST_CHECK;
