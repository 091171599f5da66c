#include "base/text_quote.h"

#include "base/json/jsonw.h"

/* Decodes the first character. Returns its length, or 0 if it is not UTF-8. */
static size_t utf8_next(struct span s, uint32_t *rune)
{
    const unsigned char *bytes = (const unsigned char *)s.ptr;
    size_t n = bytes[0] < 0x80 ? 1 : jsonw_wide_len(bytes, s.len);

    *rune = n == 1 ? bytes[0] : bytes[0] & (0x7fU >> n);
    for (size_t i = 1; i < n; i++)
        *rune = *rune << 6 | (bytes[i] & 0x3fU);
    return n;
}

/* Close to Go's unicode.IsPrint: no controls, unusual spaces or direction marks. */
static bool is_printable(uint32_t rune)
{
    if (rune < 0x20 || (rune >= 0x7f && rune <= 0xa0) || rune == 0xad)
        return false;
    return !(rune >= 0x2000 && rune <= 0x200f) && !(rune >= 0x2028 && rune <= 0x202f) &&
           !(rune >= 0x205f && rune <= 0x206f) && rune != 0x3000 && rune != 0xfeff &&
           !(rune >= 0xe000 && rune <= 0xf8ff);
}

static void quote_rune(struct buf *out, uint32_t rune)
{
    static const char names[] = "abtnvfr"; /* 7 to 13 */

    if (rune >= 7 && rune <= 13) {
        buf_char(out, '\\');
        buf_char(out, names[rune - 7]);
    } else if (rune < 0x80) {
        buf_printf(out, "\\x%02x", rune);
    } else {
        buf_printf(out, rune < 0x10000 ? "\\u%04x" : "\\U%08x", rune);
    }
}

void text_quote(struct buf *out, struct span s)
{
    buf_char(out, '"');
    while (s.len > 0) {
        uint32_t rune = 0;
        size_t n = utf8_next(s, &rune);

        if (n == 0) {
            buf_printf(out, "\\x%02x", (unsigned char)s.ptr[0]);
            n = 1;
        } else if (rune == '"' || rune == '\\') {
            buf_char(out, '\\');
            buf_char(out, (char)rune);
        } else if (is_printable(rune)) {
            buf_add(out, s.ptr, n);
        } else {
            quote_rune(out, rune);
        }
        s = span_from(s, n);
    }
    buf_char(out, '"');
}

bool text_can_be_shown(struct span text)
{
    const unsigned char *bytes = (const unsigned char *)text.ptr;

    for (size_t i = 0; i < text.len; i++) {
        bool is_c1 = i > 0 && bytes[i - 1] == 0xc2 && bytes[i] < 0xa0;

        if ((bytes[i] < ' ' && bytes[i] != '\t') || bytes[i] == 0x7f || is_c1)
            return false;
    }
    return jsonw_is_utf8(text);
}
