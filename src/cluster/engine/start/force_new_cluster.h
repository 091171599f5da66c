/* force_new_cluster: --force-new-cluster: one survivor goes on as a cluster of one. */
#pragma once

#include "cluster/recovery/log_entries.h"

struct startup;

/* Is there nobody else, neither in the configuration nor in the table of members? LOG is what was
 * read behind the newest snapshot. */
bool is_alone_already(const struct startup *s, const struct log_entries *log);
/* Before consensus starts: ends the log with the removal of all others, durably. Does nothing when
 * there are none. Fails where the disk has no room. */
int force_new_cluster(const struct startup *s, struct log_entries *log,
                      struct err *err) CP_MUST_CHECK;
