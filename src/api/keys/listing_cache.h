/* Listing cache: readers of the same version of a directory share one rendering. After a push,
 * every machine asks for the same bytes.
 *
 * The first reader only leaves a note, so a directory that keeps changing costs nothing more. The
 * second one renders and keeps the body. A listing with a ttl changes by the second: it is not
 * kept. Callers check rights, wait for a quorum and find the node first, so the cache decides none
 * of it. A body counts until its last reader has it, so slow readers cannot exceed the capacity.
 * One cache for all workers; nothing is rendered under its lock. */
#pragma once

#include "api/keys/keys_parse.h"
#include "base/blob.h"

#define LISTING_CACHE_ENTRIES    64
#define LISTING_CACHE_FILES_MIN  16 /* fewer are rendered about as fast as they are found */
#define LISTING_CACHE_BODY_BYTES ((size_t)4 << 20) /* rendering it holds up a worker */
#define LISTING_CACHE_BYTES      ((size_t)32 << 20)

struct listing_cache;

/* The capacity is `bytes`, or LISTING_CACHE_BYTES if that is less. */
struct listing_cache *listing_cache_new(size_t bytes);
void listing_cache_free(struct listing_cache *cache);

/* Returns a reference to the listing of `node`, which is at `k->path` in a pinned version. Returns
 * NULL if the caller has to render it. `cache` may be NULL. */
struct blob *listing_cache_get(struct listing_cache *cache, const struct node *node,
                               const struct keys_request *k);
