/* job_keys: looks up the hidden keys beside a job (base/proto/queue_names.h). Any reader. */
#pragma once

#include "base/proto/queue_names.h"

struct node;

/* Returns the claim, the note or the reason of the job with this name of 20 digits, or NULL.
 * `queue` may be NULL, or a value. */
const struct node *job_keys_find(const struct node *queue, enum queue_kind kind, struct span name);
