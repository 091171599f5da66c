/* base64: see base64.h. */
#include "base/base64.h"

#include <limits.h>

static const char digits[] = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789+/";

void base64_encode(struct buf *out, struct span s)
{
    const unsigned char *p = (const unsigned char *)s.ptr;

    buf_reserve(out, (s.len + 2) / 3 * 4);
    for (size_t i = 0; i < s.len; i += 3) {
        size_t left = s.len - i;
        uint32_t w = (uint32_t)p[i] << 16 | (left > 1 ? (uint32_t)p[i + 1] << 8 : 0) |
                     (left > 2 ? p[i + 2] : 0);

        buf_char(out, digits[w >> 18]);
        buf_char(out, digits[w >> 12 & 63]);
        buf_char(out, left > 1 ? digits[w >> 6 & 63] : '=');
        buf_char(out, left > 2 ? digits[w & 63] : '=');
    }
}

/* Returns -1 for what is no digit. */
static int value(char c)
{
    /* clang-format off */
    static const unsigned char one_more[UCHAR_MAX + 1] = {
        ['A'] =  1,  2,  3,  4,  5,  6,  7,  8,  9, 10, 11, 12, 13,
                14, 15, 16, 17, 18, 19, 20, 21, 22, 23, 24, 25, 26,
        ['a'] = 27, 28, 29, 30, 31, 32, 33, 34, 35, 36, 37, 38, 39,
                40, 41, 42, 43, 44, 45, 46, 47, 48, 49, 50, 51, 52,
        ['0'] = 53, 54, 55, 56, 57, 58, 59, 60, 61, 62,
        ['+'] = 63,
        ['/'] = 64,
    };
    /* clang-format on */

    return one_more[(unsigned char)c] - 1;
}

/* Decodes groups of four digits, which is most of any text, and returns what follows them. */
static struct span decode_whole_groups(struct buf *out, struct span s)
{
    for (; s.len >= 4; s = span_from(s, 4)) {
        int a = value(s.ptr[0]), b = value(s.ptr[1]), c = value(s.ptr[2]), d = value(s.ptr[3]);

        if ((a | b | c | d) < 0)
            break;

        const unsigned char bytes[] = {(unsigned char)(a << 2 | b >> 4),
                                       (unsigned char)(b << 4 | c >> 2),
                                       (unsigned char)(c << 6 | d)};

        buf_add(out, bytes, sizeof(bytes));
    }
    return s;
}

bool base64_decode(struct buf *out, struct span s, enum base64_rule rule)
{
    uint32_t w = 0; /* the last bits, of which `bits` have not become a byte */
    unsigned bits = 0, n = 0, pads = 0;

    buf_reserve(out, s.len / 4 * 3 + 3);
    s = decode_whole_groups(out, s);
    for (size_t i = 0; i < s.len; i++) {
        char c = s.ptr[i];
        int v = value(c);

        if (rule == BASE64_LENIENT && (c == '\r' || c == '\n'))
            continue;
        n++;
        if (c == '=' && (n % 4 == 0 || (n % 4 == 3 && pads == 0))) {
            pads++;
            continue;
        }
        if (v < 0 || pads > 0)
            return false;
        w = w << 6 | (uint32_t)v;
        bits += 6;
        if (bits >= 8) {
            bits -= 8;
            buf_char(out, (char)(w >> bits & 0xff));
        }
    }
    return n % 4 == 0 && (rule == BASE64_LENIENT || (w & ((1u << bits) - 1)) == 0);
}
