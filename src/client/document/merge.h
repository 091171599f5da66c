/* Merges layers into one document. Pure. */
#pragma once

#include "client/document/document.h"

/* Adds the result to `out`, which borrows from the layers. There is at least one, and later ones
 * win. Maps merge at every depth, and a name stays where it first appeared. Everything else is
 * replaced whole. A name whose last value has the tag !reset is left out. */
bool document_merge(struct document *out, const struct document_node *const *layers,
                    size_t count) CP_MUST_CHECK;
