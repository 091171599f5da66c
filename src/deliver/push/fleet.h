/* The machines that a change affects, and the pools that its canaries come from. No input or
 * output.
 *
 * A machine is affected if the change touches one of its inputs. It is a candidate if it also runs
 * `pull --watch` and is alive. Each directory of reports is a pool of candidates. So are the
 * machines with one template, and the readers of each touched input. A machine is in several pools.
 *
 * An unhealthy machine that holds the lock of `pull --lock` keeps all others of that lock waiting.
 * The fleet knows these holders, affected or not. */
#pragma once

#include "deliver/report/report.h"

/* Where a machine is in the trial. The pusher changes it; see canary.h. */
enum fleet_standing {
    FLEET_IDLE,
    FLEET_ASKED,   /* chosen; it has not stored `trying` */
    FLEET_LEAVING, /* to be replaced, unless it stores `trying` first */
    FLEET_TRYING,
    FLEET_PASSED,
    FLEET_FAILED, /* and not yet back */
    FLEET_BACK,   /* or no longer waited for: it is gone, or cannot go back */
    FLEET_SAME,   /* replaced: its files would stay */
    FLEET_UNABLE, /* replaced: it is silent, or declines */
    FLEET_ABSENT, /* affected, but no candidate */
};

struct fleet_machine {
    char *key;           /* of its report */
    const char *name;    /* the key below the directory of reports */
    const char *absence; /* why it takes no part in the trial, or no longer; else NULL */
    json_t *inputs;      /* the keys of those that the change touches */
    char *template;      /* or "" */
    char *lock;          /* of pull --lock, or "" */
    bool has_health;
    bool is_current;
    bool is_unhealthy;    /* by its report; once it would keep its files, by that answer */
    size_t template_pool; /* its position */

    enum fleet_standing standing;
    enum fleet_standing leaves_as; /* FLEET_SAME or FLEET_UNABLE */
    bool follows;                  /* chosen only for an input that the others lack */
    size_t wave;                   /* in which it was asked */
    uint64_t asked_ms;
    bool waits, has_waited; /* for its lock */
    struct buf report;      /* as last read in the trial */
    struct buf obstacle;    /* what it gave as the reason when it declined */
};

/* In the order of the steps of a trial. The first two are pools of one machine. */
enum fleet_pool_kind {
    FLEET_BY_LOCK,
    FLEET_BY_NAME,
    FLEET_BY_DIRECTORY,
    FLEET_BY_TEMPLATE,
    FLEET_BY_INPUT
};

struct fleet_pool {
    enum fleet_pool_kind kind;
    char *name;                     /* of the machine, directory, template or input */
    struct fleet_machine **members; /* the best choice first */
    size_t count;
    size_t room; /* of a template: how many more machines may begin in this wave */
};

struct fleet {
    struct span pushed; /* the key of the push; the caller may set it before the first report */
    bool has_readers;   /* of an input below that key, affected or not */

    char *directory, *cluster;
    json_t *values;          /* the keys that the change sets to a value */
    json_t *touched, *read;  /* key sets: what the change writes, and all inputs */
    bool has_unknown_inputs; /* an older pull may read more than it says */
    json_t *holders;         /* by lock, the report's key of an unhealthy machine that holds it */
    size_t reports;          /* all that were added, affected or not */
    struct fleet_machine *machines;
    size_t count;
    struct fleet_pool *pools;
    size_t pools_count;
};

/* `directory` is the clean key of the reports. `cluster` is the id of the servers, or "".
 * `operations` is the list `then` of the transaction. */
void fleet_init(struct fleet *fleet, const char *directory, const char *cluster,
                const json_t *operations);
/* Takes each value below the directory. What is no report is passed over. */
void fleet_add_report(struct fleet *fleet, struct span key, struct span text, uint64_t ttl_s);
/* To keep `holders` up to date in a trial, forget them, and note each report again. */
void fleet_forget_holders(struct fleet *fleet);
void fleet_note_holder(struct fleet *fleet, struct span key, struct span text, uint64_t ttl_s);
/* Returns the key of the report of the unhealthy machine that holds `lock`, or NULL. */
const char *fleet_unhealthy_holder(const struct fleet *fleet, const char *lock);
/* Appends a line for the keys that the change sets and no machine reads, if there are any. */
void fleet_name_unread(const struct fleet *fleet, struct buf *out);
/* Call this once, after the last report. */
void fleet_make_pools(struct fleet *fleet);
/* Then adds a pool of one for --canary-on. `name` is a key, its part below the directory, or an end
 * of that which only one machine has. Returns false, with the reason in `why`, if that is no
 * candidate. */
bool fleet_pick(struct fleet *fleet, const char *name, struct buf *why) CP_MUST_CHECK;
void fleet_fini(struct fleet *fleet);
