/* When the health check runs, and what its results add up to. Pure. */
#pragma once

#include <stdbool.h>
#include <stdint.h>

#define BAKE_PERIOD_MS    1000
#define BAKE_FAILURES_MAX 3 /* in a row or not */

struct bake {
    uint64_t next_ms; /* of the next run */
    uint64_t end_ms;  /* the first run that starts from then on is the last */
    unsigned failures;
    bool is_last_run, has_passed;
};

enum bake_result { BAKE_GOES_ON, BAKE_PASSED, BAKE_FAILED };

static inline struct bake bake_begin(uint64_t start_ms, uint64_t length_ms)
{
    return (struct bake){.next_ms = start_ms, .end_ms = start_ms + length_ms};
}

static inline void bake_start_run(struct bake *b, uint64_t now_ms)
{
    b->is_last_run = !b->has_passed && now_ms >= b->end_ms;
    b->next_ms = now_ms + BAKE_PERIOD_MS;
    if (now_ms < b->end_ms && b->next_ms > b->end_ms)
        b->next_ms = b->end_ms;
}

/* Runs may go on after BAKE_PASSED. Then only the number of failures counts. */
static inline enum bake_result bake_end_run(struct bake *b, bool has_passed)
{
    if (!has_passed)
        return ++b->failures >= BAKE_FAILURES_MAX || b->is_last_run ? BAKE_FAILED : BAKE_GOES_ON;
    b->has_passed = b->has_passed || b->is_last_run;
    return b->is_last_run ? BAKE_PASSED : BAKE_GOES_ON;
}
