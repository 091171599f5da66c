/* The state of each machine: its report, compared with the inputs that it is about.
 *
 * Each input is read once, when a report first names it. So a change that comes later does not hold
 * up rollout --wait, and neither does an input that changes all the time. */
#pragma once

#include "base/err.h"
#include "cli/common/fetch_tree.h"
#include "cli/report/report.h"

struct rollout_machine {
    struct span name;
    struct report report; /* zeroed if the value is none */
    enum report_state state;
    const char *reason; /* or "" */
    uint64_t age_s;     /* since the last heartbeat */
    /* FAILED_NOW and REFUSED: on the inputs that rollout waits for, not on earlier ones. */
    enum { ROLLOUT_OTHER, ROLLOUT_FAILED_NOW, ROLLOUT_REFUSED } failure;
};

/* Set the first three fields, and zero the rest. */
struct rollout_states {
    struct session *session;
    struct span directory; /* clean */
    /* Of --wait, by clock_mono_ms; 0: none. Requests end then, but servers that have answered so
     * far get the time of --timeout for each. */
    uint64_t end_ms;

    /* Of the last read. */
    struct rollout_machine *machines;
    size_t count;
    uint64_t server_index;
    bool is_unreachable; /* it failed, but may succeed later */

    uint64_t total_limit_ns; /* --total-timeout holds for each read */
    uint64_t contact_ms;
    struct fetched_tree reports;
    json_t *input_numbers; /* the position in `inputs` of each key */
    struct rollout_input *inputs;
};

/* Reads and judges all reports. A missing directory has none, and so has a failure. */
enum exit_status rollout_states_read(struct rollout_states *states, struct err *e) CP_MUST_CHECK;
void rollout_states_fini(struct rollout_states *states);
