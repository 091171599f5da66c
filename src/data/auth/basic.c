#include "data/auth/basic.h"

#include "base/base64.h"

#include <strings.h>

#define SCHEME "Basic "

bool basic_parse(struct span header, struct buf *scratch, struct span *user, struct span *password)
{
    size_t scheme = sizeof(SCHEME) - 1;

    if (header.len < scheme || strncasecmp(header.ptr, SCHEME, scheme) != 0)
        return false;
    buf_clear(scratch);
    if (!base64_decode(scratch, span_from(header, scheme), BASE64_LENIENT) || scratch->len == 0)
        return false;

    const char *colon = memchr(scratch->ptr, ':', scratch->len);

    if (colon == NULL)
        return false;
    *user = span_make(scratch->ptr, (size_t)(colon - scratch->ptr));
    *password = span_from(buf_as_span(scratch), user->len + 1);
    return true;
}

void basic_wipe(struct buf *b)
{
    if (b->ptr != NULL)
        explicit_bzero(b->ptr, b->cap);
    buf_fini(b);
}
