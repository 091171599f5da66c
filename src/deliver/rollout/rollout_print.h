/* The states of the machines, for people, for scripts and for Prometheus. */
#pragma once

#include "deliver/rollout/rollout_states.h"

/* Prints a line or a JSON object for each machine. A terminal gets a summary of many. */
void rollout_print_machines(const struct rollout_states *states);
/* Prints on standard error each failure that the set `seen` lacks, and adds it to that set. A
 * machine that does not count for --change is left out. */
void rollout_print_new_failures(const struct rollout_states *states, json_t *seen);
/* Replaces the last line of the terminal, and cuts off what does not fit. */
void rollout_print_progress(const struct rollout_states *states);
void rollout_print_metrics(const struct rollout_states *states);
