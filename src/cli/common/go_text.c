/* go_text: see go_text.h. */
#include "base/hex.h"
#include "cli/common/go_text.h"

#include <string.h>

static unsigned take_base(const char **s)
{
    if (**s != '0' || (*s)[1] == '\0')
        return 10;

    char mark = (char)((*s)[1] | 0x20);

    *s += mark == 'x' || mark == 'o' || mark == 'b' ? 2 : 1;
    return mark == 'x' ? 16 : mark == 'b' ? 2 : 8;
}

enum text_number text_int(const char *s, int64_t *out)
{
    bool negative = *s == '-';
    bool over = false;
    uint64_t v = 0;

    if (*s == '-' || *s == '+')
        s++;

    unsigned base = take_base(&s);

    if (*s == '\0')
        return TEXT_SYNTAX;
    for (; *s != '\0'; s++) {
        int digit = hex_value(*s);

        if (digit < 0 || digit >= (int)base)
            return TEXT_SYNTAX;
        over = over || __builtin_mul_overflow(v, (uint64_t)base, &v) ||
               __builtin_add_overflow(v, (uint64_t)digit, &v);
    }
    if (over || v > (uint64_t)INT64_MAX + (negative ? 1 : 0))
        return TEXT_RANGE;
    *out = negative ? (int64_t)(0 - v) : (int64_t)v;
    return TEXT_OK;
}
