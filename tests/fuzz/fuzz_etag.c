/* The value of If-Match or If-None-Match. An index has one spelling, and a list matches only the
 * tags that it names. */
#include "api/common/etag.h"
#include "base/buf.h"
#include "fuzz.h"

#include <inttypes.h>

static void check_index(struct span header, uint64_t index)
{
    struct buf tag = {0}, list = {0};
    uint64_t parsed = 0;
    size_t quotes = 0;

    buf_printf(&tag, "\"%" PRIu64 "\"", index);
    CP_ASSERT(etag_parse(buf_as_span(&tag), &parsed) == ETAG_INDEX && parsed == index);
    if (etag_parse(header, &parsed) == ETAG_INDEX) {
        struct span strong = span_from(header, span_starts(header, SPAN("W/")) ? 2 : 0);

        CP_ASSERT(span_eq(strong, buf_as_span(&tag)) == (parsed == index));
        CP_ASSERT(etag_matches(header, &index) == (parsed == index));
    }
    if (etag_matches(header, NULL))
        CP_ASSERT(span_contains(header, SPAN("*")) && etag_matches(header, &index));
    else if (etag_matches(header, &index))
        CP_ASSERT(span_contains(header, buf_as_span(&tag)));

    /* One more item counts, unless it is inside an open quote. */
    for (size_t i = 0; i < header.len; i++)
        quotes += header.ptr[i] == '"';
    buf_span(&list, header);
    buf_printf(&list, ", W/%s", buf_cstr(&tag));
    CP_ASSERT(etag_matches(buf_as_span(&list), &index) ==
              (quotes % 2 == 0 || etag_matches(header, &index)));
    buf_fini(&tag);
    buf_fini(&list);
}

int LLVMFuzzerTestOneInput(const uint8_t *bytes, size_t n)
{
    struct span header = span_make(bytes, n);
    uint64_t index = 12;
    enum etag_kind kind = etag_parse(header, &index);

    CP_ASSERT(kind != ETAG_ABSENT && (kind == ETAG_ANY) == span_eq(header, SPAN("*")));
    CP_ASSERT((kind == ETAG_EMPTY) ==
              (span_eq(header, SPAN("\"\"")) || span_eq(header, SPAN("W/\"\""))));
    check_index(header, index);
    check_index(header, index + 1);
    return 0;
}
