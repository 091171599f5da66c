/* past_rules: makes, changes and removes the rules of past.h, and drops what is beyond their
 * limits. Only log entries and their stamps decide. For the writer, which raises the store's index
 * before each change: at an unchanged index nothing is published. */
#pragma once

#include "data/store/history/past.h"

enum past_verb {
    PAST_KEEP = 1,
    PAST_OFF = 2,
    PAST_COMPACT = 3,
};

struct past_op {
    enum past_verb verb;
    struct span key;       /* borrowed */
    uint64_t age_s, bytes; /* KEEP; 0: as it is, or the default for a new rule */
    uint64_t before;       /* COMPACT: the index that becomes the oldest */
};

/* The rules of the open version, valid until its next change. */
const struct past *past_rules(const struct store *s);

/* V2_OK, or INVALID_FIELD or NO_HISTORY with the cause in OUT. Changes nothing. */
enum v2_code past_rules_judge(struct store *s, const struct past_op *op, struct store_result *out);
/* Does what was judged possible. */
void past_rules_apply(struct store *s, const struct past_op *op, int64_t wall_ns);
/* Drops the oldest changes of the rule at that position until it is within BYTES. */
void past_rules_fit(struct store *s, unsigned at, uint64_t bytes);

/* When a trim is due, by the cluster's time, or STORE_NEVER. May be early, never late. */
int64_t past_rules_next_trim(const struct store *s);
/* Exact, and so the same on all members. */
bool past_rules_trim_is_due(struct store *s, int64_t stamp_ns);
/* Drops the changes that are too old, and closes open gaps. */
void past_rules_trim(struct store *s, int64_t stamp_ns, int64_t wall_ns);

/* Notes that the index has just jumped from FROM, the state at WALL_NS. Makes a trim due. */
void past_rules_open_gap(struct store *s, uint64_t from, int64_t wall_ns);
/* For a store that is fresh from a snapshot: the rule of KEY, if it has one, began at OLDEST. */
void past_rules_note_whole(struct store *s, struct span key, uint64_t oldest);
/* Call it when the rules were replaced by those of a snapshot. */
void past_rules_schedule(struct store *s);
