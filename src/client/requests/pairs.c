#include "client/requests/pairs.h"

#include "base/proto/url.h"

void pair_begin(struct buf *pairs, const char *name)
{
    if (pairs->len > 0)
        buf_char(pairs, '&');
    buf_span(pairs, span_of(name));
    buf_char(pairs, '=');
}

void pair_text(struct buf *pairs, const char *name, struct span value)
{
    pair_begin(pairs, name);
    url_escape_query(pairs, value);
}

void pair_bool(struct buf *pairs, const char *name, bool value)
{
    pair_begin(pairs, name);
    buf_span(pairs, value ? SPAN("true") : SPAN("false"));
}

void pair_number(struct buf *pairs, const char *name, uint64_t value)
{
    pair_begin(pairs, name);
    buf_u64(pairs, value);
}

void pair_flag(struct buf *pairs, const char *name, bool is_set)
{
    if (is_set)
        pair_bool(pairs, name, true);
}
