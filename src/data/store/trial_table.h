/* The table of trials: transactions that are not written yet, each with the machines that try it.
 * It lies beside the tree, so no read, watch or history shows it. Times are of the lease clock.
 * For the writer only, but any thread may use a copy. The rules are in cluster/state/trials.h. */
#pragma once

#include "base/blob.h"
#include "base/proto/limits.h"
#include "data/store/texts.h"

enum trial_verb {
    TRIAL_START = 1,
    TRIAL_RENEW = 2,
    TRIAL_CHOOSE = 3, /* also renews */
    TRIAL_END = 4,
};

enum trial_part {
    TRIAL_KEY, /* no other live trial is at, above or below it */
    TRIAL_USER,
    TRIAL_MESSAGE,
    TRIAL_CONDITIONS, /* these two are transactions, as data/codec/trial.h packs them */
    TRIAL_OPERATIONS,
    TRIAL_MACHINES, /* the keys of their reports, as texts.h packs them */
    TRIAL_PARTS
};

/* START has all parts but the machines. CHOOSE has machines, and conditions of its own. */
struct trial_op {
    enum trial_verb verb;
    union {
        uint64_t token; /* START: tells a repeated request from a second trial; 0: none */
        uint64_t id;    /* all others */
    };
    uint64_t sequence; /* CHOOSE: one that comes after a higher one is refused; 0: none */
    struct span part[TRIAL_PARTS]; /* borrowed */
};

struct trial_record {
    uint64_t id; /* the store index that its start cost */
    uint64_t token, sequence;
    uint64_t end_ns;
    int64_t started_ns; /* by the wall clock */
    struct blob *part[TRIAL_PARTS];
};

/* Starts zeroed. */
struct trial_table {
    struct trial_record *records; /* ascending by id */
    unsigned n;
    uint64_t bytes;
};

static inline struct span trial_record_part(const struct trial_record *r, enum trial_part part)
{
    return blob_span(r->part[part]);
}

/* When a trial ends that is started or renewed now. */
static inline uint64_t trial_end_ns(uint64_t clock_ns)
{
    return clock_ns + LIMIT_TRIAL_TTL_S * UINT64_C(1000000000);
}

/* Takes the next report off the machines of a trial. Returns false if none is left. */
bool trial_next_machine(struct span *machines, struct span *report);
bool trial_record_has_machine(const struct trial_record *r, struct span report);
/* The memory that a record of these parts takes. */
uint64_t trial_record_bytes(const struct span part[TRIAL_PARTS]);

void trial_table_fini(struct trial_table *t);
/* Appends `r`, and shares its parts. Its id is higher than all others. */
void trial_table_share(struct trial_table *t, const struct trial_record *r);
/* The same with copies of `part` as its parts. */
void trial_table_add(struct trial_table *t, struct trial_record r,
                     const struct span part[TRIAL_PARTS]);
/* Returns NULL if there is none. The record moves when the table changes. */
struct trial_record *trial_table_find(const struct trial_table *t, uint64_t id);
void trial_table_set_machines(struct trial_table *t, struct trial_record *r, struct span machines);
void trial_table_remove(struct trial_table *t, struct trial_record *r);
bool trial_table_has_machine(const struct trial_table *t, struct span report);
