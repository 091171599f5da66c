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

static size_t take_unit(const char *s, double *unit_ns)
{
    static const struct {
        const char *name;
        double ns;
    } units[] = {
        {"ns", 1},   {"us", 1e3}, {"\302\265s", 1e3}, {"\316\274s", 1e3},
        {"ms", 1e6}, {"s", 1e9},  {"m", 60e9},        {"h", 3600e9},
    };

    /* The longer names stand before those they begin with. */
    for (size_t i = 0; i < CP_COUNT(units); i++) {
        size_t n = strlen(units[i].name);

        if (strncmp(s, units[i].name, n) == 0) {
            *unit_ns = units[i].ns;
            return n;
        }
    }
    return 0;
}

bool text_duration(const char *s, int64_t *out_ns)
{
    bool negative = *s == '-';
    double total = 0;

    if (*s == '-' || *s == '+')
        s++;
    if (strcmp(s, "0") == 0) {
        *out_ns = 0;
        return true;
    }
    if (*s == '\0')
        return false;
    while (*s != '\0') {
        double number = 0, place = 1, unit_ns = 0;
        size_t digits = 0;

        for (; *s >= '0' && *s <= '9'; s++, digits++)
            number = number * 10 + (*s - '0');
        if (*s == '.') {
            for (s++; *s >= '0' && *s <= '9'; s++, digits++)
                number += (*s - '0') * (place /= 10);
        }

        size_t n = take_unit(s, &unit_ns);

        if (digits == 0 || n == 0)
            return false;
        s += n;
        total += number * unit_ns;
        if (total > 9.2e18)
            return false;
    }
    *out_ns = negative ? -(int64_t)(total + 0.5) : (int64_t)(total + 0.5);
    return true;
}
