/* Lengths of time as users write them: see duration.h. */
#include "base/duration.h"

#include "base/check.h"

#include <string.h>

#define DURATION_MAX_NS 9.2e18
#define FOREVER_S       5e9 /* a larger number of seconds means this, which can be added to a time */

/* A longer name comes before the one that it begins with. Go lacks the last two. */
static const struct {
    const char *name;
    double ns;
} units[] = {
    {"ns", 1},  {"us", 1e3}, {"\302\265s", 1e3}, {"\316\274s", 1e3}, {"ms", 1e6},
    {"s", 1e9}, {"m", 60e9}, {"h", 3600e9},      {"d", 86400e9},     {"w", 604800e9},
};
#define GO_UNITS (CP_COUNT(units) - 2)

static bool take_number(const char **text, double *number)
{
    const char *s = *text;
    size_t digits = 0;

    for (*number = 0; *s >= '0' && *s <= '9'; s++, digits++)
        *number = *number * 10 + (*s - '0');
    if (*s == '.') {
        double place = 1;

        for (s++; *s >= '0' && *s <= '9'; s++, digits++) {
            place /= 10;
            *number += (*s - '0') * place;
        }
    }
    *text = s;
    return digits > 0;
}

static bool round_ns(double total_ns, int64_t *ns)
{
    if (total_ns > DURATION_MAX_NS)
        return false;
    *ns = (int64_t)total_ns;
    *ns += total_ns - (double)*ns >= 0.5;
    return true;
}

/* Adds up numbers that each have one of the first `unit_count` units. */
static bool read_sum(const char *text, size_t unit_count, int64_t *ns)
{
    double total_ns = 0;

    do {
        double number;
        size_t i = 0;

        if (!take_number(&text, &number))
            return false;
        while (i < unit_count && strncmp(text, units[i].name, strlen(units[i].name)) != 0)
            i++;
        if (i == unit_count)
            return false;
        text += strlen(units[i].name);
        total_ns += number * units[i].ns;
    } while (*text != '\0');
    return round_ns(total_ns, ns);
}

bool duration_read(const char *text, int64_t *ns)
{
    text += *text == '+';

    const char *rest = text;
    double seconds;

    if (take_number(&rest, &seconds) && *rest == '\0')
        return round_ns(seconds < FOREVER_S ? seconds * 1e9 : FOREVER_S * 1e9, ns);
    return read_sum(text, CP_COUNT(units), ns);
}

bool duration_read_go(const char *text, int64_t *ns)
{
    bool is_negative = *text == '-';

    text += *text == '-' || *text == '+';
    if (!read_sum(strcmp(text, "0") == 0 ? "0s" : text, GO_UNITS, ns))
        return false;
    *ns = is_negative ? -*ns : *ns;
    return true;
}
