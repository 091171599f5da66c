/* Decides who the members are after `service restore`. Each host decides alone, and all must come
 * to the same list. So it takes those of the backup, and refuses at any sign that they have
 * changed. */
#pragma once

#include "service/host.h"

/* GIVEN is the text of --initial-cluster, or "". SAVED are the members of the backup. N_FOUNDERS
 * counts those in the setting initial-cluster. *SELF is this host's member in OUT, which needs
 * initial_cluster_fini in any case. */
int restored_members_choose(struct host *h, const char *given, const struct remote_members *saved,
                            unsigned n_founders, struct initial_cluster *out,
                            const struct founder **self) CP_MUST_CHECK;
