#include "client/servers/time_limit.h"

#include "base/clock.h"
#include "base/num.h"

struct time_limit time_limit_until(struct time_limit limit, uint64_t end_ns)
{
    if (end_ns > 0 && (limit.end_ns == 0 || end_ns < limit.end_ns))
        limit.end_ns = end_ns;
    return limit;
}

struct time_limit time_limit_within(struct time_limit limit, int64_t timeout_ns)
{
    limit.request_ns = timeout_ns > 0 ? timeout_ns : 1;
    limit.is_patient = false;
    return time_limit_begin(limit);
}

struct time_limit time_limit_begin(struct time_limit limit)
{
    if (limit.request_ns == 0)
        return limit;
    return time_limit_until(limit, clock_mono_ns(&clock_system) + (uint64_t)limit.request_ns);
}

uint64_t time_limit_left_ns(const struct time_limit *limit)
{
    return limit->end_ns > 0 ? num_excess(limit->end_ns, clock_mono_ns(&clock_system)) : UINT64_MAX;
}
