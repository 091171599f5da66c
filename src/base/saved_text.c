#include "base/saved_text.h"

#include "base/mem.h"

#include <unistd.h>
#include <unistr.h>

bool saved_text_is_utf16(struct span text)
{
    return span_starts(text, SPAN("\xff\xfe")) || span_starts(text, SPAN("\xfe\xff"));
}

/* libunistring takes the byte order of this machine. iconv would need modules that the static
 * program lacks. A NUL is no text, and usually means UTF-32. */
static bool decode_utf16(struct span text, struct buf *out)
{
    uint16_t *units = mem_alloc(text.len);

    memcpy(units, text.ptr, text.len);
    if (units[0] != 0xfeff)
        swab(text.ptr, units, (ssize_t)text.len);
    buf_reserve(out, text.len / 2 * 3); /* enough, so that the library allocates nothing */

    size_t bytes = out->cap;
    bool is_valid = u16_to_u8(units, text.len / 2, (uint8_t *)out->ptr, &bytes) != NULL;

    out->len = is_valid ? bytes : 0;
    mem_free(units);
    return is_valid && text.len % 2 == 0 && memchr(out->ptr, '\0', out->len) == NULL;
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
