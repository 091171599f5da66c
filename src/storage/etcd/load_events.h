/* load_events: the event history in a snapshot's JSON. */
#pragma once

#include "base/json/gojson_walk.h"
#include "data/watch/history.h"

/* WALK is at the array of events, and then behind it. OUT keeps nothing yet; its last index is that
 * of the snapshot, and stays. */
void load_events(struct gojson_walk *walk, struct history *out);
