/* memory: how much of it the process may use. */
#pragma once

#include <stdint.h>

/* Bytes of the machine, or of the control group (a container, a unit) where that has fewer. ROOT:
 * in front of /proc and /sys, for tests; else "". */
uint64_t memory_limit(const char *root);
/* The resident size of this process in bytes; 0 if the system does not tell. */
uint64_t memory_resident(void);
