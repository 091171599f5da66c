/* How long requests may take. A limit is a value, which each request names: see client_request.
 * All times are those of the monotonic clock. */
#pragma once

#include <stdbool.h>
#include <stdint.h>

/* A zeroed one sets no limit besides --timeout, which counts for each server. */
struct time_limit {
    uint64_t end_ns;    /* no request goes on after it; 0: never */
    int64_t request_ns; /* for each request, with all servers that it tries; 0: no limit */
    /* When the command's --wait ends; 0: never. It ends no request, but a look at the members
     * leaves half of the remaining time to the command. */
    uint64_t wait_end_ns;
    bool is_patient; /* a response may take longer than --timeout, as long as its server lives */
};

/* In place of a pointer to a limit: the one that the session was opened with. */
#define USUAL_LIMIT NULL

/* Returns `limit`, but ending at `end_ns` if that is earlier. 0 means never. */
struct time_limit time_limit_until(struct time_limit limit, uint64_t end_ns);
/* Returns a limit for requests that share `timeout_ns` from now on, without patience. It ends no
 * later than `limit`. */
struct time_limit time_limit_within(struct time_limit limit, int64_t timeout_ns);
/* Returns the limit of a request that begins now, so that `end_ns` is its deadline. */
struct time_limit time_limit_begin(struct time_limit limit);
/* The time until `end_ns`, or UINT64_MAX. */
uint64_t time_limit_left_ns(const struct time_limit *limit);
