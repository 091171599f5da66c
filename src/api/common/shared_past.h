/* The past trees that requests read. A large one takes much memory, and a whole fleet may ask for
 * the same one at once. So it is built once, shared while somebody reads it, and counted in the
 * memory budget. Small ones stay private. Any worker. */
#pragma once

#include "api/common/call.h"
#include "data/store/history/past_tree.h"

struct shared_past;

/* `index` is from api_resolve_past. Returns NULL, with a reply, if there is no room for the tree.
 * The view may have moved on to a newer version afterwards. Release the result before the version
 * of the view is unpinned. */
struct shared_past *shared_past_take(const struct api_call *call, struct span key, uint64_t index,
                                     struct api_result *out);
const struct past_tree *shared_past_tree(const struct shared_past *past);
/* NULL is fine. */
void shared_past_release(struct shared_past *past);
/* The memory that it holds, divided among its readers. */
size_t shared_past_bytes_of_each(const struct shared_past *past);
