/* The judge decides when CMD runs, and who is to blame if it fails. Pure. It changes no file.
 *
 * A bake follows each change but a live one. After the grace, CMD runs once a second. Three
 * failures fail the bake, in a row or not, and so does a failure of its last run. A bake can be
 * patient for some time: failures before the first pass do not count then.
 *
 * One failure may be a coincidence, so it takes two to refuse a version. And while neither version
 * passes, they take turns:
 *
 *             the newest             the proven version passes          the newest fails after
 *             version fails          a bake, or fails its turn          the proven one has passed
 *        none ────────────► failed ──────────────────────────► again ─────────────────► refused
 *                             ▲                                  │
 *                             └──────────────────────────────────┘
 *                              the newest fails after the proven one has failed
 *
 * A version that passes a bake stays. Without a proven version there are no turns: the newest bakes
 * until it passes. A trial has one attempt, and gets no verdict. judge_patience_ms has the times.
 *
 * Frequent changes must not keep a version from being judged. So neither live data nor a new
 * version prolongs a grace that is running. And a version that replaces an unproven one inherits
 * that version's count of failures, until CMD passes.
 *
 * The start time is how long the proven version last took from its reload to its first pass.
 *
 * The proven version needs a whole bake only in its turn. At other times its bake ends with the
 * first pass, or with the third failure.
 *
 * Between bakes, a watching machine runs CMD at each heartbeat. Three failures in a row of the
 * same version make it unhealthy, during a bake too, and one pass ends that. */
#pragma once

#include "deliver/machine/saved_state.h"

#define JUDGE_PERIOD_MS    1000
#define JUDGE_FAILURES_MAX 3
#define JUDGE_PATIENCE_MS  10000
#define JUDGE_START_MAX_MS 60000
#define JUDGE_TURN_MAX_MS  600000

enum judge_ruling {
    RULING_NONE,
    RULING_PASSED,         /* the files in place, which were not proven, have passed a bake */
    RULING_FAILED,         /* they must not stay */
    RULING_SECOND_ATTEMPT, /* the newest version may return, after a random pause */
    RULING_NEWEST_TURN,    /* it returns at once */
};

struct judge {
    uint64_t run_ms; /* when the next run is due, or when the running one began */
    bool is_running;
    uint64_t grace_end_ms;
    uint64_t reloaded_ms;  /* MACHINE_NEVER once CMD has passed after that reload */
    uint64_t needed_ms;    /* from there to that pass, for the files in place; 0: unknown */
    uint64_t starts_ms[2]; /* the last two start times with these options, the newer first */
    uint64_t well_before;  /* the last version that has arrived while CMD passed */
    struct {
        uint64_t start_ms; /* MACHINE_NEVER: there is no bake */
        uint64_t end_ms;   /* the first run that begins from then on is the last */
        uint64_t patience_ms, first_pass_ms;
        unsigned failures, inherited;
    } bake;
    struct {
        unsigned failures; /* of the files in place, since the last pass */
        uint64_t since_s;  /* Unix time of the first failure of any files since then, or 0 */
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
    uint64_t patience_end_ms; /* if the patience began with a failed reload; else 0 */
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
/* Returns the start time without the grace, or `unknown_ms` if it was never measured. */
uint64_t judge_start_ms(const struct machine_rules *rules, const struct machine_memory *memory,
                        uint64_t unknown_ms);
/* By how much the grace has been too short. An outage also delays a first pass, so this is the
 * smaller of the last two measurements. */
uint64_t judge_lacking_grace_ms(const struct judge *j, const struct machine_rules *rules);
/* How long the bake of files with this standing is patient. */
uint64_t judge_patience_ms(const struct machine_rules *rules, const struct machine_memory *memory,
                           enum machine_standing standing);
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

/* The bake or the reload of the newest version has failed. */
void judge_blame_newest(struct machine_memory *memory, uint64_t version, uint64_t index,
                        const struct err *why);
/* The turn of the proven version is over, and it has not passed. */
void judge_blame_proven(const struct judge *j, struct machine_memory *memory);
