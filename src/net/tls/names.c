#include "net/tls/names.h"

#include <stdio.h>
#include <string.h>

bool names_next(const char **list, char out[NAME_BYTES])
{
    const char *from = *list + strspn(*list, " ,");
    size_t len = strcspn(from, ",");

    *list = from + len;
    while (len > 0 && from[len - 1] == ' ')
        len--;
    snprintf(out, NAME_BYTES, "%.*s", (int)len, from);
    return len > 0;
}

bool names_has(const char *list, const char *name)
{
    char next[NAME_BYTES];
    bool found = strcmp(list, name) == 0; /* a name may have a comma in it */

    while (!found && names_next(&list, next))
        found = strcmp(next, name) == 0;
    return found;
}
