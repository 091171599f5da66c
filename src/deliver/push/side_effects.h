/* Tells a person what a push does, or leaves undone, that its list of changes does not show. Such a
 * push may well be right, so the caller must keep these warnings from cron. */
#pragma once

#include "deliver/push/plan.h"

/* Appends a line that names the first keys which stay because --delete is missing, if there are
 * any. */
void side_effects_name_surplus(const struct push_plan *plan, struct buf *out);
/* Appends a line for each of the first machines whose edit by hand the plan replaces, and one that
 * counts the others. Appends nothing if the reports cannot be read. */
void side_effects_name_edits(const struct push_plan *plan, struct client *c, struct buf *out);
