#include "base/hide_passwords.h"

#include <string.h>

static bool ends_part(struct span rest)
{
    return strchr(" \n\"", rest.ptr[0]) != NULL || span_starts(rest, SPAN("://"));
}

/* A password may contain "/" and "@". But after a "/" in front of the colon, this is a path. */
static void add_part(struct buf *out, struct span part)
{
    struct span rest = part, user = span_cut(&rest, ':');
    const char *at = rest.len > 0 ? memrchr(rest.ptr, '@', rest.len) : NULL;

    if (at != NULL && memchr(user.ptr, '/', user.len) == NULL) {
        buf_span(out, user);
        buf_lit(out, ":(hidden)");
        part = span_from(part, (size_t)(at - part.ptr));
    }
    buf_span(out, part);
}

void hide_passwords(struct buf *text)
{
    struct buf out = {0};

    for (struct span rest = buf_as_span(text); rest.len > 0;) {
        size_t n = 0;

        while (n < rest.len && !ends_part(span_from(rest, n)))
            n++;
        if (n == 0) /* the separator is a part of its own */
            n = rest.ptr[0] == ':' ? strlen("://") : 1;
        add_part(&out, span_make(rest.ptr, n));
        rest = span_from(rest, n);
    }
    buf_fini(text);
    *text = out;
}
