/* For cases about one rule. A single simulated machine has proven version 1, and there are no
 * faults but those of the case. TRACE=1 prints each step. */
#pragma once

#include "test.h"
#include "world.h"

#include <string.h>

#define S        UINT64_C(1000)
#define BAKE_MS  (5 * S)
#define LIMIT_MS (600 * S)

extern struct world *w;
extern struct host *h; /* its only host */

/* Runs until the condition holds, and returns the time that has passed. */
#define UNTIL(condition)                                                                           \
    ({                                                                                             \
        uint64_t from_ms = w->now_ms;                                                              \
        while (!(condition)) {                                                                     \
            ck_assert_msg(w->now_ms < from_ms + LIMIT_MS, "never: %s; it has loaded %s",           \
                          #condition, buf_cstr(&h->ledger.history));                               \
            world_tick(w);                                                                         \
        }                                                                                          \
        w->now_ms - from_ms;                                                                       \
    })
#define LOADED(texts) ck_assert_str_eq(buf_cstr(&h->ledger.history), texts)
#define TAKES(ms, least_ms, most_ms)                                                               \
    do {                                                                                           \
        uint64_t taken_ms = (ms), from = (least_ms);                                               \
        ck_assert_msg(taken_ms >= from && taken_ms <= (most_ms), "it has taken %" PRIu64 " ms",    \
                      taken_ms);                                                                   \
    } while (0)

/* A fixture that sets the machine up. */
void one_machine_setup(void);
void one_machine_teardown(void);
/* Sets it up anew, with no version at all. */
void start_without_files(void);
/* Sets it up anew, with a service that needs this long after each reload. */
void start_slowly(uint64_t start_ms);
void set_grace(uint64_t grace_ms);

void pass(uint64_t ms);
/* Writes a new version, and returns its number. */
int push(enum flaw flaw);
/* Changes the live data. The check refuses the earlier ones from now on. */
void change_live(void);
void begin_trial(enum flaw flaw);
/* Kills pull, and starts it again. */
void restart(void);

/* Whether the service has loaded this text. */
bool has(int text);
/* These look at the stored report. */
bool is_current(void);
bool says(const char *text);
bool has_step(enum report_step step);
