/* jsonw: strings and times as Go's encoding/json writes them. */
#include "base/json/jsonw.h"

#include "base/clock.h"
#include "base/num.h"

#include <stdbool.h>

#define MIXED_BYTES 16 /* more is faster for binary data, and slower for text */

enum byte_class {
    CLEAN = 0,
    ESCAPED = 1, /* quote, backslash, controls, < > & */
    WIDE = 2,    /* part of a UTF-8 sequence, or invalid */
};

static const unsigned char class_of[256] = {
    [0x00 ... 0x1f] = ESCAPED, ['"'] = ESCAPED, ['\\'] = ESCAPED,       ['<'] = ESCAPED,
    ['>'] = ESCAPED,           ['&'] = ESCAPED, [0x80 ... 0xff] = WIDE,
};

#define EACH(byte) (UINT64_C(0x0101010101010101) * (byte))

/* class_of for eight bytes at once. A byte that underflows gets its high bit. */
static bool is_clean_word(uint64_t word)
{
    uint64_t control = word - EACH(' ');
    uint64_t backslash = (word ^ EACH('\\')) - EACH(1);
    uint64_t quote_or_ampersand = ((word | EACH('"' ^ '&')) ^ EACH('&')) - EACH(1);
    uint64_t angle = ((word | EACH('<' ^ '>')) ^ EACH('>')) - EACH(1);

    return ((word | control | backslash | quote_or_ampersand | angle) & EACH(0x80)) == 0;
}

/* The offset of the first byte from AT on that is not clean. */
static size_t skip_clean(const unsigned char *p, size_t at, size_t len)
{
    for (uint64_t word; len - at >= 8; at += 8) {
        memcpy(&word, p + at, 8);
        if (!is_clean_word(word))
            break;
    }
    while (at < len && class_of[p[at]] == CLEAN)
        at++;
    return at;
}

size_t jsonw_clean_bytes(struct span s)
{
    return skip_clean((const unsigned char *)s.ptr, 0, s.len);
}

#define ESCAPE_BYTES_MAX 6
#define ESCAPE(text)     {text, sizeof(text) - 2}
#define CODE(hex)        [0x##hex] = ESCAPE("\\u00" #hex)

/* What a byte becomes outside a valid UTF-8 sequence. The entry of a clean byte is all zeros. */
static const struct escape {
    char text[ESCAPE_BYTES_MAX + 1];
    unsigned char extra_bytes; /* the length of the text, less one */
} escapes[256] = {
    CODE(00), CODE(01), CODE(02), CODE(03), CODE(04), CODE(05), CODE(06), CODE(07),
    CODE(08), CODE(0b), CODE(0c), CODE(0e), CODE(0f), CODE(10), CODE(11), CODE(12),
    CODE(13), CODE(14), CODE(15), CODE(16), CODE(17), CODE(18), CODE(19), CODE(1a),
    CODE(1b), CODE(1c), CODE(1d), CODE(1e), CODE(1f), CODE(26), CODE(3c), CODE(3e),
    ['\t'] = ESCAPE("\\t"), ['\n'] = ESCAPE("\\n"), ['\r'] = ESCAPE("\\r"),
    ['"'] = ESCAPE("\\\""), ['\\'] = ESCAPE("\\\\"), [0x80 ... 0xff] = ESCAPE("\\ufffd"),
};

static bool is_continuation(unsigned char c)
{
    return (c & 0xc0) == 0x80;
}

size_t jsonw_wide_len(const unsigned char *p, size_t left)
{
    unsigned char lead = p[0];
    unsigned char low = 0x80, high = 0xbf;

    if (lead < 0xc2 || lead > 0xf4 || left < 2)
        return 0;
    if (lead == 0xe0)
        low = 0xa0;
    else if (lead == 0xed)
        high = 0x9f;
    else if (lead == 0xf0)
        low = 0x90;
    else if (lead == 0xf4)
        high = 0x8f;
    if (p[1] < low || p[1] > high)
        return 0;
    if (lead < 0xe0)
        return 2;
    if (left < 3 || !is_continuation(p[2]))
        return 0;
    if (lead < 0xf0)
        return 3;
    return left >= 4 && is_continuation(p[3]) ? 4 : 0;
}

/* jsonw_wide_len for any byte, with a single branch for most of them. */
static inline size_t wide_len_at(const unsigned char *p, size_t at, size_t len)
{
    bool may_be_wide = ((p[at] << 8 | p[at + (at + 1 < len)]) & 0xc0c0) == 0xc080;

    return may_be_wide ? jsonw_wide_len(p + at, len - at) : 0;
}

/* Go escapes U+2028 and U+2029, because they end a line in JavaScript. P has N valid bytes. */
static bool is_separator(const unsigned char *p, size_t n)
{
    return n == 3 && p[0] == 0xe2 && p[1] == 0x80 && (p[2] | 1) == 0xa9;
}

/* Writes the characters that begin in the next few bytes from AT on, and returns the offset after
 * them. The processor cannot predict the class of a byte in binary data, so single bytes are
 * written without a branch on it. */
static size_t add_mixed(struct buf *b, const unsigned char *p, size_t at, size_t len)
{
    size_t end = num_min(len, at + MIXED_BYTES);

    buf_reserve(b, (end - at) * ESCAPE_BYTES_MAX + sizeof(struct escape));

    char *out = b->ptr + b->len;

    while (at < end) {
        unsigned char c = p[at];
        size_t n = wide_len_at(p, at, len);

        if (n == 0) {
            memcpy(out, &escapes[c], sizeof(struct escape));
            *out = class_of[c] == CLEAN ? (char)c : '\\';
            out += escapes[c].extra_bytes + 1;
            n = 1;
        } else if (is_separator(p + at, n)) {
            out = mempcpy(out, p[at + 2] == 0xa8 ? "\\u2028" : "\\u2029", ESCAPE_BYTES_MAX);
        } else {
            out = mempcpy(out, p + at, n);
        }
        at += n;
    }
    b->len = (size_t)(out - b->ptr);
    return at;
}

static inline void add_escaped(struct buf *b, struct span s)
{
    const unsigned char *p = (const unsigned char *)s.ptr;

    for (size_t at = 0; at < s.len;) {
        size_t end = skip_clean(p, at, s.len);

        buf_add(b, p + at, end - at);
        at = end < s.len ? add_mixed(b, p, end, s.len) : end;
    }
}

void jsonw_str(struct buf *b, struct span s)
{
    buf_reserve(b, s.len + 2);
    buf_char(b, '"');
    add_escaped(b, s);
    buf_char(b, '"');
}

void jsonw_str_part(struct buf *b, struct span *rest, size_t bytes)
{
    size_t end = num_min(bytes, rest->len), most = num_min(end + 3, rest->len);

    while (end < most && is_continuation((unsigned char)rest->ptr[end]))
        end++;
    add_escaped(b, span_make(rest->ptr, end));
    *rest = span_from(*rest, end);
}

size_t jsonw_str_bytes(struct span s)
{
    const unsigned char *p = (const unsigned char *)s.ptr;
    size_t bytes = s.len + 2;

    for (size_t at = 0; (at = skip_clean(p, at, s.len)) < s.len;) {
        for (size_t end = num_min(s.len, at + MIXED_BYTES); at < end;) {
            size_t n = wide_len_at(p, at, s.len);

            if (n == 0)
                bytes += escapes[p[at++]].extra_bytes;
            else if (is_separator(p + at, n))
                bytes += ESCAPE_BYTES_MAX - n;
            at += n;
        }
    }
    return bytes;
}

void jsonw_text_part(struct buf *b, struct span s)
{
    const unsigned char *p = (const unsigned char *)s.ptr;
    size_t run = 0; /* first byte not yet written */

    for (size_t at = 0; (at = skip_clean(p, at, s.len)) < s.len; at++) {
        if (p[at] >= 0x20 && p[at] != '"' && p[at] != '\\')
            continue;
        buf_span(b, span_from((struct span){s.ptr, at}, run));
        buf_add(b, escapes[p[at]].text, escapes[p[at]].extra_bytes + 1U);
        run = at + 1;
    }
    buf_span(b, span_from(s, run));
}

void jsonw_text(struct buf *b, struct span s)
{
    buf_reserve(b, s.len + 2);
    buf_char(b, '"');
    jsonw_text_part(b, s);
    buf_char(b, '"');
}

/* The offset of the first byte from AT on that is not ASCII. */
static size_t skip_ascii(const unsigned char *p, size_t at, size_t len)
{
    for (uint64_t word; len - at >= 8; at += 8) {
        memcpy(&word, p + at, 8);
        if ((word & EACH(0x80)) != 0)
            break;
    }
    while (at < len && p[at] < 0x80)
        at++;
    return at;
}

bool jsonw_is_utf8(struct span s)
{
    const unsigned char *p = (const unsigned char *)s.ptr;

    for (size_t at = 0; (at = skip_ascii(p, at, s.len)) < s.len;) {
        size_t n = jsonw_wide_len(p + at, s.len - at);

        if (n == 0)
            return false;
        at += n;
    }
    return true;
}

/* Writes V as exactly N digits. */
static void add_digits(struct buf *b, uint64_t v, size_t n)
{
    buf_reserve(b, n);
    for (size_t i = n; i-- > 0; v /= 10)
        b->ptr[b->len + i] = (char)('0' + v % 10);
    b->len += n;
}

void jsonw_utc(struct buf *b, int64_t wall_ns, unsigned digits)
{
    CP_ASSERT(digits <= 9);

    int64_t second = wall_ns / NS_PER_S;
    int64_t fraction = wall_ns % NS_PER_S;

    if (fraction < 0) {
        fraction += NS_PER_S;
        second--;
    }

    int64_t day = second / 86400;
    int64_t of_day = second % 86400;

    if (of_day < 0) {
        of_day += 86400;
        day--;
    }

    /* Civil date from days: years begin in March, so that the leap day is the last one; eras of 400
     * years. All values are positive, as 64 bit nanoseconds reach back to 1677 only. */
    uint64_t shifted = (uint64_t)(day + 719468);
    uint64_t era = shifted / 146097;
    uint64_t of_era = shifted % 146097;
    uint64_t year_of_era = (of_era - of_era / 1460 + of_era / 36524 - of_era / 146096) / 365;
    uint64_t of_year = of_era - (365 * year_of_era + year_of_era / 4 - year_of_era / 100);
    uint64_t march_month = (5 * of_year + 2) / 153;
    uint64_t month = march_month < 10 ? march_month + 3 : march_month - 9;

    add_digits(b, year_of_era + era * 400 + (month <= 2), 4);
    buf_char(b, '-');
    add_digits(b, month, 2);
    buf_char(b, '-');
    add_digits(b, of_year - (153 * march_month + 2) / 5 + 1, 2);
    buf_char(b, 'T');
    add_digits(b, (uint64_t)of_day / 3600, 2);
    buf_char(b, ':');
    add_digits(b, (uint64_t)of_day / 60 % 60, 2);
    buf_char(b, ':');
    add_digits(b, (uint64_t)of_day % 60, 2);
    if (digits > 0) {
        uint64_t shown = (uint64_t)fraction;

        for (unsigned i = digits; i < 9; i++)
            shown /= 10;
        buf_char(b, '.');
        add_digits(b, shown, digits);
    }
    buf_char(b, 'Z');
}

void jsonw_time(struct buf *b, int64_t wall_ns)
{
    int64_t fraction = wall_ns % NS_PER_S;
    unsigned digits = fraction == 0 ? 0 : 9;

    while (digits > 0 && fraction % 10 == 0) {
        fraction /= 10;
        digits--;
    }
    buf_char(b, '"');
    jsonw_utc(b, wall_ns, digits);
    buf_char(b, '"');
}

void jsonw_add_rune(struct buf *b, uint32_t rune)
{
    if (rune < 0x80) {
        buf_char(b, (char)rune);
        return;
    }
    if (rune < 0x800) {
        buf_char(b, (char)(0xc0 | rune >> 6));
    } else {
        if (rune < 0x10000) {
            buf_char(b, (char)(0xe0 | rune >> 12));
        } else {
            buf_char(b, (char)(0xf0 | rune >> 18));
            buf_char(b, (char)(0x80 | (rune >> 12 & 0x3f)));
        }
        buf_char(b, (char)(0x80 | (rune >> 6 & 0x3f)));
    }
    buf_char(b, (char)(0x80 | (rune & 0x3f)));
}
