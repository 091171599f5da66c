/* push --canary: carries out the actions of canary.h, and prints its lines.
 *
 *     canary_run_init ─► canary_run_try ─► the caller writes ─► canary_run_end
 *
 * SIGINT, SIGTERM and SIGHUP end the trial. */
#pragma once

#include "cli/common/fetch_tree.h"
#include "deliver/push/canary.h"
#include "deliver/report/trial.h"

#define CANARY_OPTIONS                                                                             \
    {.name = "canary",                                                                             \
     .kind = OPT_TEXT,                                                                             \
     .value_name = "n[,n...]",                                                                     \
     .text = "first try the change on n machines of each directory of reports and of each "        \
             "template; 1,10 tries it on one, then on ten in all"},                                \
        {.name = "canary-on",                                                                      \
         .kind = OPT_LIST,                                                                         \
         .value_name = "name",                                                                     \
         .text = "first try the change on this machine, such as web/lb1; repeatable"},             \
        {.name = "reports",                                                                        \
         .kind = OPT_TEXT,                                                                         \
         .value_name = "directory",                                                                \
         .text = "where the canaries have their reports",                                          \
         .fallback = REPORT_DIRECTORY},                                                            \
        {.name = "wait",                                                                           \
         .kind = OPT_TIME,                                                                         \
         .value_name = "time",                                                                     \
         .text = "end the trial if a wave of machines has not passed after this time",             \
         .fallback = "10m"}

struct canary_run {
    struct session *session;
    struct canary_settings settings;
    struct buf reports; /* their directory */
    /* Of the trial. */
    const json_t *transaction;
    struct fleet fleet;
    struct canary canary;
    struct trial trial;
    struct fail refusal;
    uint64_t end_ms;
    struct fetched_tree listing; /* of the last pass over the reports */
    uint64_t listing_end_ms;     /* it is good until then, unless a report changes */
};

/* Reads the options, and prints what is wrong with them. Call canary_run_fini in any case. */
enum exit_status canary_run_init(struct canary_run *run, struct session *s,
                                 const struct opts *o) CP_MUST_CHECK;
void canary_run_fini(struct canary_run *run);
/* Whether the options ask for a trial. */
bool canary_run_is_wanted(const struct canary_run *run);
/* Tries `transaction`, which changes `key`. Returns EXIT_FINE when all machines have passed, and
 * the trial goes on. Otherwise it is over, and `f` has the reason. Only the refusal of a request
 * has a code, and that of the start may be tried again with another transaction. */
enum exit_status canary_run_try(struct canary_run *run, struct span key, const json_t *transaction,
                                struct fail *f) CP_MUST_CHECK;
/* Ends a trial that has passed. Unless the change is written, waits until the machines are back. */
void canary_run_end(struct canary_run *run, bool is_written);
/* Ends the process by the signal that has interrupted the trial, if there was one. */
void canary_run_raise(void);
