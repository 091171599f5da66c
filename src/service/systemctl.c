#include "service/systemctl.h"

struct span systemctl_property(const struct buf *shown, const char *name)
{
    for (struct span rest = buf_as_span(shown); rest.len > 0;) {
        struct span value = span_cut(&rest, '\n');

        if (span_eq(span_cut(&value, '='), span_of(name)))
            return value;
    }
    return SPAN("");
}

bool systemctl_property_is(const struct buf *shown, const char *name, const char *value)
{
    return span_eq(systemctl_property(shown, name), span_of(value));
}
