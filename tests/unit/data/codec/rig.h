#pragma once

#include "base/span.h"
#include "test.h"

/* Inside an initialiser. */
#define S(literal)                                                                                 \
    {                                                                                              \
        (literal), sizeof(literal) - 1                                                             \
    }
