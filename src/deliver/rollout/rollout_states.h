/* The state of each machine: its report, compared with the inputs that it is about.
 *
 * Each input is read once, when a report first names it. So a change that comes later does not hold
 * up rollout --wait, and neither does an input that changes all the time. */
#pragma once

#include "base/err.h"
#include "cli/common/fetch_tree.h"
#include "deliver/report/report.h"

struct rollout_machine {
    char *name;
    struct report report; /* zeroed if the value is none */
    enum report_state state;
    const char *reason; /* or "" */
    /* The input that has changed since the report, or else one that cannot be read; or NULL. Inputs
     * are compared only if the report says current, unhealthy or failed. */
    const char *input;
    uint64_t age_s; /* since the last heartbeat */

    /* For --change, if it is failed or unhealthy. Each operation of a transaction has an index of
     * its own, so the change can reach a machine below the index that names it. */
    uint64_t change_index; /* where the change begins for its inputs; 0 if it touches none */
    bool has_later_change; /* of an input that is not live */

    const char *excuse; /* why rollout_change.h does not count it; or NULL */
};

/* Whether the machine has this state with the inputs that rollout waits for, not with older ones.
 */
static inline bool rollout_is_now(const struct rollout_machine *machine, enum report_state state)
{
    return machine->state == state && machine->input == NULL;
}

/* Set the first four fields, and zero the rest. */
struct rollout_states {
    struct session *session;
    struct span directory; /* clean */
    /* Of --wait, by clock_mono_ms; 0: none. Requests end then, but servers that have answered so
     * far get the time of --timeout for each. */
    uint64_t end_ms;
    uint64_t change; /* of --change; 0: none */

    /* Of the last read. */
    struct rollout_machine *machines;
    size_t count;
    uint64_t server_index;
    bool is_unreachable; /* it failed, but may succeed later */

    bool is_refused;         /* the last request that failed would fail again */
    uint64_t total_limit_ns; /* --total-timeout holds for each read */
    uint64_t contact_ms;
    struct fetched_tree reports;
    json_t *input_numbers; /* the position in `inputs` of each key */
    struct rollout_input *inputs;
};

/* Reads and judges all reports. A missing directory has none, and so has a failure. */
enum exit_status rollout_states_read(struct rollout_states *states, struct err *e) CP_MUST_CHECK;
/* Makes the next read fetch the inputs again. */
void rollout_states_forget_inputs(struct rollout_states *states);
size_t rollout_states_count(const struct rollout_states *states, enum report_state state);
void rollout_states_fini(struct rollout_states *states);
