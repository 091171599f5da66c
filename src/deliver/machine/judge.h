/* The judge decides when CMD runs, and who is to blame if it fails. Pure. It changes no file.
 *
 * A bake follows each change but a live one. After the grace, CMD runs once a second. Three
 * failures fail the bake, in a row or not, and so does a failure of its last run. A bake can be
 * patient for some time: failures before the first pass do not count then.
 *
 * One failure may be a coincidence, so it takes two to refuse a version:
 *
 *              the bake or              the proven version                 it fails
 *              the reload fails         passes a whole bake                again
 *        none ─────────────► failed once ─────────────► second attempt ─────────────► refused
 *          │                      │
 *          │ there is             │ CMD failed before the change, and the
 *          │ no way back          │ proven version does not pass within 10 s
 *          └───────► kept ◄───────┘
 *
 * If CMD failed just before the change, as it does at boot, the first attempt is patient for 10 s.
 * The second attempt is patient for as long as the proven version needed to pass. A version that is
 * kept may be the fix, so it bakes until it passes. A trial has one attempt, and gets no verdict.
 * If the machine cannot go back, and CMD passes all the same, that also earns the second attempt.
 *
 * A stream of changes must not keep CMD from running. So a live change or a first attempt during a
 * grace does not prolong the grace, and takes over the failures. Other changes get a whole grace.
 *
 * The proven version needs a whole bake only to earn the second attempt. At other times its bake
 * ends with the first pass, or with the third failure.
 *
 * Between bakes, a watching machine runs CMD at each heartbeat. Three failures in a row make it
 * unhealthy, during a bake too, and one pass ends that. */
#pragma once

#include "deliver/machine/memory.h"

#define JUDGE_PERIOD_MS       1000
#define JUDGE_FAILURES_MAX    3
#define JUDGE_PATIENCE_MS     10000
#define JUDGE_PATIENCE_MAX_MS 60000

enum judge_ruling {
    RULING_NONE,
    RULING_PASSED,         /* the files in place, which were not proven, have passed a bake */
    RULING_FAILED,         /* they must not stay */
    RULING_SECOND_ATTEMPT, /* the newest version may return, after a random pause */
    RULING_KEEP_NEWEST,    /* it returns at once */
};

struct judge {
    uint64_t run_ms; /* when the next run is due, or when the running one began */
    bool is_running;
    uint64_t grace_end_ms;
    struct {
        uint64_t start_ms; /* MACHINE_NEVER: there is no bake */
        uint64_t end_ms;   /* the first run that begins from then on is the last */
        uint64_t patience_ms, first_pass_ms;
        unsigned failures;
    } bake;
    struct {
        unsigned failures; /* since the last pass */
        uint64_t since_s;  /* of the first of them, as Unix time */
        struct err why;
    } row;
};

/* The result of a run. */
struct judge_run {
    const struct err *why; /* NULL: it has passed */
    uint64_t wall_s;
};

/* A round whose files are in place and loaded. */
struct judge_change {
    uint64_t began_ms;
    uint64_t patience_end_ms; /* if a reload that failed has started that time; else 0 */
    enum machine_standing before;
    bool is_minor; /* nothing has changed, or only live data */
    bool has_reloaded;
};

static inline bool judge_is_baking(const struct judge *j)
{
    return j->bake.start_ms != MACHINE_NEVER;
}

static inline bool judge_is_unhealthy(const struct judge *j)
{
    return j->row.failures >= JUDGE_FAILURES_MAX;
}

/* Takes up the bake that a restart has cut off. */
void judge_start(struct judge *j, const struct machine_rules *rules,
                 const struct machine_memory *memory, uint64_t now_ms);
/* How long the bake of files with this standing is patient. */
uint64_t judge_patience_ms(const struct machine_memory *memory, enum machine_standing standing);
/* Call it just before the newest version is put in place. `has_run` is false if a grace has kept
 * CMD from running. Returns false if the version must wait for the proven one to pass again. */
bool judge_allows_change(struct judge *j, const struct machine_rules *rules,
                         struct machine_memory *memory, bool has_run, uint64_t now_ms);
/* Begins the grace and the bake that a round needs. `memory` has the new standing. */
void judge_take_change(struct judge *j, const struct machine_rules *rules,
                       const struct machine_memory *memory, const struct judge_change *change,
                       uint64_t now_ms);
/* The bake starts at the end of the grace, or now if that is over. */
void judge_begin_bake(struct judge *j, const struct machine_rules *rules, uint64_t patience_ms,
                      uint64_t now_ms);
/* Ends the bake without a ruling, and cancels its run. */
void judge_end_bake(struct judge *j, const struct machine_rules *rules, uint64_t now_ms);

void judge_begin_run(struct judge *j, uint64_t now_ms);
/* For the run before a change, which is no part of a bake. */
void judge_count_run(struct judge *j, const struct machine_rules *rules, struct judge_run run);
/* For all other runs. It sets the verdict in `memory`. */
enum judge_ruling judge_end_run(struct judge *j, const struct machine_rules *rules,
                                struct machine_memory *memory, struct judge_run run);

/* Sets the verdict on a version whose bake or reload has failed. Returns false if it is kept. */
bool judge_blame(struct machine_memory *memory, uint64_t version, uint64_t index,
                 const struct err *why);
/* The proven version is no better than the newest. */
void judge_keep_newest(struct machine_memory *memory);
