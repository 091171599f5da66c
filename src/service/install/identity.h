/* The settings that say who a server is, and to which cluster it belongs. A host must lose them
 * when it becomes another member. */
#pragma once

#include "base/span.h"

enum identity_part {
    IDENTITY_NONE,
    IDENTITY_ADDRESS,  /* changes when the member moves */
    IDENTITY_FOUNDING, /* changes with the list of members, and counts only at a first start */
    IDENTITY_OTHER,
};

/* ROW is one of options_table. */
enum identity_part identity_part_of(size_t row);
/* Whether NAME is the variable of such a setting, with COPSE_ or ETCD_. */
bool identity_has_variable(struct span name);
