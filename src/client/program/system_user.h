/* Users and groups of the machine, by name. The static program cannot load the modules of
 * nsswitch.conf, so it asks getent for names that /etc/passwd and /etc/group lack. */
#pragma once

#include "base/check.h"

#include <stdbool.h>
#include <sys/types.h>

/* Both return false if there is no such name. Only for the main thread. */
bool system_user_find(const char *name, uid_t *out) CP_MUST_CHECK;
bool system_user_find_group(const char *name, gid_t *out) CP_MUST_CHECK;
