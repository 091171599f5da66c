#include "api/common/parameters.h"

const struct span form_text[FORM_UNKNOWN] = {
#define X(name, text, uses) SPAN(text),
    FORM_NAMES(X)
#undef X
};

const enum form_use form_uses[FORM_UNKNOWN + 1] = {
#define X(name, text, uses) uses,
    FORM_NAMES(X)
#undef X
};

enum form_name form_find(struct span decoded_name)
{
    enum form_name name = 0;

    while (name < FORM_UNKNOWN && !span_eq(form_text[name], decoded_name))
        name++;

    return name;
}
