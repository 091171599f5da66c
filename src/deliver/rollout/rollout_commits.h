/* The commit of push --git that each machine has. It is the commit of the machine's key, and counts
 * as edited unless the layers and the template come from the same commit, and all these are as that
 * commit has them. Live inputs and excluded keys are not compared.
 *
 * api/ui/page/commits.js has the same rules, and one table of cases tests both:
 * tests/system/rollout/helpers/commit_cases.py. */
#pragma once

#include "deliver/rollout/rollout_states.h"

/* Sets the `commit` of the machines, whose inputs must have been read. A failure leaves it empty.
 */
void rollout_commits_find(struct rollout_states *states);
