/* A naive reader of nodes, on jansson, with which the real one must agree. */
#pragma once

#include "base/span.h"

/* Reads `text` as an event, as a whole listing, and in pieces. Aborts if a result differs from that
 * of the twin. Returns false if the twin cannot parse the text, so that nothing was compared. */
bool node_twin_compare(struct span text, size_t piece_bytes);
