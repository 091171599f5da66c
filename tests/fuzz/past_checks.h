/* What the fuzzers require of the history of a store, wherever it has come from. */
#pragma once

#include "data/store/history/past.h"

/* Appends KEY and all below it, with their modes, versions and times, as they were at INDEX.
 * Returns false if V does not offer that state. */
bool past_checks_render(struct buf *out, const struct version *v, struct span key, uint64_t index);
/* The changes of KEY must be listed as JSON, and the newest states must be readable. Each way to
 * roll back must be refused, or plan a transaction that holds and that the log takes. */
void past_checks_read(const struct version *v, struct span key);
