#include "base/rfc3339.h"

#include "base/clock.h"

#include <time.h>

/* N digits at the front of S, which move on; -1: something else is there. */
static int take_digits(struct span *s, size_t n)
{
    int value = 0;
    if (s->len < n)
        return -1;
    for (size_t i = 0; i < n; i++) {
        if (s->ptr[i] < '0' || s->ptr[i] > '9')
            return -1;
        value = value * 10 + (s->ptr[i] - '0');
    }
    *s = span_from(*s, n);
    return value;
}

static bool take_char(struct span *s, char c)
{
    if (s->len == 0 || s->ptr[0] != c)
        return false;
    *s = span_from(*s, 1);
    return true;
}

static bool take_number(struct span *s, int least, int most, int *out)
{
    *out = take_digits(s, 2);
    return *out >= least && *out <= most;
}

static bool take_fraction(struct span *s, int64_t *ns)
{
    int64_t unit = NS_PER_S;
    *ns = 0;
    if (!take_char(s, '.'))
        return true;
    for (int digit; unit > 1 && (digit = take_digits(s, 1)) >= 0;)
        *ns += digit * (unit /= 10);
    return unit < NS_PER_S;
}

static bool take_offset(struct span *s, int64_t *seconds)
{
    int hours, minutes, sign = s->len > 0 && s->ptr[0] == '-' ? -1 : 1;
    *seconds = 0;
    if (take_char(s, 'Z') || take_char(s, 'z'))
        return true;
    if (!take_char(s, '+') && !take_char(s, '-'))
        return false;
    if (!take_number(s, 0, 23, &hours) || !take_char(s, ':') || !take_number(s, 0, 59, &minutes))
        return false;
    *seconds = sign * (hours * 3600 + minutes * 60);
    return true;
}

bool rfc3339_read(struct span text, int64_t *wall_ns)
{
    struct tm tm = {.tm_year = take_digits(&text, 4) - 1900};
    int64_t fraction, offset, ns;
    if (tm.tm_year < -1900 || !take_char(&text, '-') || !take_number(&text, 1, 12, &tm.tm_mon) ||
        !take_char(&text, '-') || !take_number(&text, 1, 31, &tm.tm_mday) ||
        !(take_char(&text, 'T') || take_char(&text, 't')) ||
        !take_number(&text, 0, 23, &tm.tm_hour) ||
        !take_char(&text, ':') || !take_number(&text, 0, 59, &tm.tm_min) ||
        !take_char(&text, ':') || !take_number(&text, 0, 60, &tm.tm_sec) ||
        !take_fraction(&text, &fraction) || !take_offset(&text, &offset) || text.len > 0)
        return false;
    tm.tm_mon--;
    int day = tm.tm_mday, second = tm.tm_sec;
    tm.tm_sec = 0; /* a leap second must not change the day */
    int64_t seconds = (int64_t)timegm(&tm) + second - offset;
    if (tm.tm_mday != day) /* such as 30 February */
        return false;
    if (seconds < 0) { /* so that the earliest time there is does not overflow on the way */
        seconds++;
        fraction -= NS_PER_S;
    }
    if (__builtin_mul_overflow(seconds, (int64_t)NS_PER_S, &ns))
        return false;
    return !__builtin_add_overflow(ns, fraction, wall_ns);
}
