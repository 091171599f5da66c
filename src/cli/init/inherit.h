/* Gives a new copse.yaml the settings that the operator has given all other members, because a
 * member that lacks one of them, such as trusted-ca-file, may admit clients that the others refuse.
 * Pure. */
#pragma once

#include "base/settings_yaml.h"
#include "cli/init/member_list.h"

/* Another member, and its copse.yaml. */
struct sibling {
    const struct planned_member *member;
    struct settings_yaml yaml;
};

/* Names of settings, separated by commas. The caller frees both. */
struct inheritance {
    struct buf taken, differing;
};

/* `yaml` is what init has written for `m`. */
struct inheritance inherit_settings(struct buf *yaml, const struct planned_member *m,
                                    const struct sibling *others, size_t n);
