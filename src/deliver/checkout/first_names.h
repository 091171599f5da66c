/* The start of a list, for a warning that must stay one line: "a, b, c and 2 more". Pure. */
#pragma once

#include "base/buf.h"

/* Begins zeroed. */
struct first_names {
    size_t count; /* of all that were added */
    struct buf shown;
};

/* Copies the name in a form that is safe for a terminal. */
void first_names_add(struct first_names *names, struct span name);
void first_names_write(const struct first_names *names, struct buf *out);
void first_names_fini(struct first_names *names);
