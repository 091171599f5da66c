#include "base/saved_text.h"

#include "base/json/jsonw.h"

bool saved_text_is_utf16(struct span text)
{
    return span_starts(text, SPAN("\xff\xfe")) || span_starts(text, SPAN("\xfe\xff")) ||
           (text.len >= 2 && (text.ptr[0] == '\0') != (text.ptr[1] == '\0'));
}

/* iconv would need modules that small containers lack. */
static bool decode_utf16(struct span text, struct buf *out)
{
    const unsigned char *bytes = (const unsigned char *)text.ptr;
    size_t high = bytes[0] == 0xfe || bytes[0] == 0 ? 0 : 1;
    uint32_t first_half = 0;

    for (size_t i = 0; i + 1 < text.len; i += 2) {
        uint32_t unit = (uint32_t)bytes[i + high] << 8 | bytes[i + 1 - high];
        bool is_first = (unit & 0xfc00) == 0xd800, is_second = (unit & 0xfc00) == 0xdc00;

        if (unit == 0 || is_second != (first_half != 0))
            return false;
        if (is_second)
            jsonw_add_rune(out, 0x10000 + ((first_half & 0x3ff) << 10 | (unit & 0x3ff)));
        else if (!is_first)
            jsonw_add_rune(out, unit);
        first_half = is_first ? unit : 0;
    }
    return first_half == 0 && text.len % 2 == 0;
}

static bool has_plain_line_end(struct span text)
{
    for (size_t i = 0; i < text.len; i++) {
        if (text.ptr[i] == '\n' && (i == 0 || text.ptr[i - 1] != '\r'))
            return true;
    }
    return false;
}

bool saved_text_clean(struct buf *text)
{
    if (saved_text_is_utf16(buf_as_span(text))) {
        struct buf decoded = {0};
        bool valid = decode_utf16(buf_as_span(text), &decoded);

        buf_fini(text);
        *text = decoded;
        if (!valid)
            return false;
    }

    struct span old = buf_as_span(text);
    bool keeps_ends = has_plain_line_end(old);

    text->len = 0;
    for (size_t i = span_starts(old, BYTE_ORDER_MARK) ? BYTE_ORDER_MARK.len : 0; i < old.len; i++) {
        if (keeps_ends || (old.ptr[i] != '\r' && old.ptr[i] != '\n'))
            text->ptr[text->len++] = old.ptr[i];
        else if (old.ptr[i] == '\r')
            text->ptr[text->len++] = '\n';
    }
    return true;
}

uint32_t line_counter_move(struct line_counter *counter, const char *to)
{
    while (counter->at < to) {
        const char *end = memchr(counter->at, '\n', (size_t)(to - counter->at));

        counter->line += end != NULL;
        counter->at = end != NULL ? end + 1 : to;
    }
    return counter->line;
}
