#include "api/common/etag.h"

#include "base/num.h"

enum etag_kind etag_parse(struct span header, uint64_t *index)
{
    if (header.ptr == NULL)
        return ETAG_ABSENT;
    if (span_eq(header, SPAN("*")))
        return ETAG_ANY;
    if (span_starts(header, SPAN("W/")))
        header = span_from(header, 2);
    if (header.len < 2 || header.ptr[0] != '"' || header.ptr[header.len - 1] != '"')
        return ETAG_UNKNOWN;
    struct span tag = span_make(header.ptr + 1, header.len - 2);
    if (tag.len == 0)
        return ETAG_EMPTY;
    bool padded = tag.len > 1 && tag.ptr[0] == '0'; /* "012" is another tag than "12" */
    return !padded && num_u64(tag, index) ? ETAG_INDEX : ETAG_UNKNOWN;
}

bool etag_matches(struct span header, const uint64_t *tag)
{
    size_t from = 0;
    bool quoted = false;
    for (size_t i = 0; i <= header.len; i++) {
        char c = i < header.len ? header.ptr[i] : ',';
        quoted = quoted != (c == '"');
        if (quoted || (c != ',' && c != ' ' && c != '\t'))
            continue;
        uint64_t index = 0;
        enum etag_kind kind = etag_parse(span_from(span_make(header.ptr, i), from), &index);
        if (kind == ETAG_ANY || (kind == ETAG_INDEX && tag != NULL && index == *tag))
            return true;
        from = i + 1;
    }
    return false;
}
