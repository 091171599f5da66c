/* spelling: how far a misspelt word is from one that is known. Pure. */
#pragma once

#include "base/span.h"

#include <stdbool.h>

#define SPELLING_BYTES 80 /* longer words are not compared */

/* How many characters must be added, removed, replaced or swapped with their neighbour to make A
 * from B; SPELLING_BYTES for words that are too long. */
unsigned spelling_distance(struct span a, struct span b);

/* The search for the word that was meant. Set only `given`, and consider each known word. */
struct spelling_search {
    struct span given;
    const char *nearest; /* borrowed; NULL while no word is near enough for a slip */
    unsigned distance;
};

/* Of two words that are equally near, the first wins. */
void spelling_consider(struct spelling_search *search, const char *known);
