/* The parameters of the API that make a write depend on the state of a key. */
#pragma once

#include "base/span.h"

static inline bool parameter_is_condition(struct span name)
{
    return span_eq(name, SPAN("prevExist")) || span_eq(name, SPAN("prevValue")) ||
           span_eq(name, SPAN("prevIndex")) || span_eq(name, SPAN("createdIndex")) ||
           span_eq(name, SPAN("fence"));
}
