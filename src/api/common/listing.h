/* A body that is rendered piece by piece, from a version that stays pinned, or from events. */
#pragma once

#include "api/common/shared_past.h"

/* Takes the pin of the view, `g`, `first`, which `g` has rendered already, and `past`, which it
 * renders unless that is NULL. Returns NULL and takes nothing if too many versions are pinned. */
struct api_listing *listing_new(struct view *view, struct render_get *g, struct buf *first,
                                struct shared_past *past);
/* HEAD, then the JSON of the N EVENTS with commas between them, then TAIL. Shares the events. TAIL
 * is static. */
struct api_listing *listing_of_events(struct span head, struct event *const *events, unsigned n,
                                      struct span tail);
/* Takes the dump and its pin. */
struct api_listing *listing_of_dump(struct store *s, const struct engine_dump *d);
