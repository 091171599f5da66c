#include "data/store/texts.h"

#include "base/check.h"
#include "base/reader.h"

#include <endian.h>

bool texts_next(struct texts *t, struct span *out)
{
    struct reader r = {.rest = t->packed};

    if (t->n == 0)
        return false;
    *out = reader_span(&r, reader_uint(&r, 4));
    CP_ASSERT(!r.short_of);
    t->packed = r.rest;
    t->n--;
    return true;
}

bool texts_has(struct texts t, struct span text)
{
    struct span at;

    while (texts_next(&t, &at)) {
        if (span_eq(at, text))
            return true;
    }
    return false;
}

bool texts_same(struct texts a, struct texts b)
{
    return a.null == b.null && a.n == b.n && span_eq(a.packed, b.packed);
}

bool texts_good(const struct texts *t, size_t text_max)
{
    struct reader r = {.rest = t->packed};

    for (uint32_t i = 0; i < t->n; i++) {
        if (reader_span(&r, reader_uint(&r, 4)).len > text_max || r.short_of)
            return false;
    }
    return r.rest.len == 0 && !(t->null && t->n > 0);
}

void texts_pack(struct buf *b, struct span text)
{
    CP_ASSERT(text.len <= UINT32_MAX);

    uint32_t len = htole32((uint32_t)text.len);

    buf_add(b, &len, sizeof(len));
    buf_span(b, text);
}
