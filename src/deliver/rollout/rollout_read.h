/* The requests of rollout_states.h: the reports, the inputs that they name, and what the change of
 * --change has done to these inputs.
 *
 * A fleet may have an input for each host. So many inputs below one directory are read with one
 * listing of it, and one look at its history. Without the right to that, each is read by itself. */
#pragma once

#include "deliver/rollout/rollout_states.h"

struct rollout_input {
    uint32_t stamp;
    /* Of its last change; UINT64_MAX if it is missing. It can overlook a deletion, unless the input
     * has a ttl or the report has no stamps. */
    uint64_t index;
    uint64_t server_index; /* when it was read */
    bool has_ttl;          /* somewhere in it */
    bool is_unreadable;

    struct rollout_place {
        bool is_set; /* the next three are as in struct rollout_machine */
        enum rollout_reach reach;
        uint64_t change_index;
        bool has_later_change;
        uint64_t written; /* without a history: its highest index that is not after the change */
    } place;
};

/* Fills `reports`. */
enum exit_status rollout_read_reports(struct rollout_states *states, struct err *e) CP_MUST_CHECK;
/* Reads the inputs of `machines` that are not known yet, or not placed. */
enum exit_status rollout_read_inputs(struct rollout_states *states, struct err *e) CP_MUST_CHECK;
/* Returns NULL if it has not been read. */
struct rollout_input *rollout_read_find(const struct rollout_states *states, const char *key);
