#include "cli/common/when.h"

#include "base/clock.h"
#include "base/duration.h"
#include "base/json/jsonw.h"
#include "base/num.h"
#include "base/rfc3339.h"

#include <stdio.h>
#include <time.h>

#define NS_PER_DAY (86400 * (int64_t)NS_PER_S)

bool when_age(const char *text, int64_t *age_ns)
{
    size_t digits = strspn(text, "0123456789");
    int64_t unit_ns = text[digits] == 'd' ? NS_PER_DAY : text[digits] == 'w' ? 7 * NS_PER_DAY : 0;
    int64_t days_ns = 0, rest_ns = 0;

    if (unit_ns > 0) {
        uint64_t count;

        if (!num_u64(span_make(text, digits), &count) ||
            __builtin_mul_overflow(count, unit_ns, &days_ns))
            return false;
        text += digits + 1;
    }
    if (text[0] != '\0' && (!duration_read_go(text, &rest_ns) || rest_ns < 0))
        return false;
    return !__builtin_add_overflow(days_ns, rest_ns, age_ns) && *age_ns > 0;
}

static bool read_local_time(const char *text, int64_t *wall_ns)
{
    static const char *const formats[] = {"%F %T", "%FT%T", "%F %R", "%FT%R", "%F"};

    for (size_t i = 0; i < CP_COUNT(formats); i++) {
        struct tm tm = {.tm_isdst = -1};
        const char *end = strptime(text, formats[i], &tm);

        if (end == NULL || *end != '\0')
            continue;

        int day = tm.tm_mday; /* mktime turns 30 February into a day of March */
        int64_t seconds = mktime(&tm);

        if (tm.tm_mday != day || seconds < 0 || seconds >= INT64_MAX / (int64_t)NS_PER_S)
            return false;
        /* The end of that second, so that a time which `history` shows includes its change. */
        *wall_ns = (seconds + 1) * (int64_t)NS_PER_S - 1;
        return true;
    }
    return false;
}

bool when_read(const char *text, int64_t now_ns, struct buf *out)
{
    uint64_t index;
    int64_t ns;

    if (num_u64(span_of(text), &index))
        buf_u64(out, index);
    else if (when_age(text, &ns) && ns <= now_ns)
        jsonw_utc(out, now_ns - ns, 9);
    else if (rfc3339_read(span_of(text), &ns) || read_local_time(text, &ns))
        jsonw_utc(out, ns, 9);
    else
        return false;
    return true;
}

enum exit_status when_option(const struct opts *o, const char *name, struct buf *out)
{
    if (!opts_get(o, name)->set || when_read(opts_text(o, name), clock_wall_ns(&clock_system), out))
        return EXIT_FINE;
    fprintf(stderr,
            "Error:  --%s takes an index (812), a time (\"2026-03-02 14:00\") or an age (2h)\n",
            name);
    return EXIT_ARGUMENTS;
}
