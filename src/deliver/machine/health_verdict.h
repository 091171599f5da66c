/* Decides when the health command, CMD, runs, and who is to blame if it fails. Pure. It changes no
 * file.
 *
 * The words:
 *
 *     newest    the version that the keys have now
 *     proven    the last version that has passed a bake on this machine, to which it can go back
 *     grace     the time after a reload in which CMD does not run, because the service is starting
 *     bake      the time after the grace in which CMD runs once a second, to judge a version
 *     patient   a bake for as long as it ignores the failures before its first pass
 *     shift     the turn of one version, while the two alternate because neither passes
 *
 * A bake follows each change but a live one. Three failures fail it, in a row or not, and so does a
 * failure of its last run.
 *
 * One failure may be a coincidence, so it takes two to refuse a version. The state of that decision
 * is `suspect.verdict` of saved_state.h:
 *
 *     verdict   files in place           event                                    next verdict
 *     NONE      the newest, in its       it passes, and becomes the proven one    NONE
 *               first attempt            it fails                                 FAILED
 *     FAILED    the proven version,      it passes a whole bake; `shifts` = 0     AGAIN
 *               in its shift             its shift ends without that; `shifts`++  AGAIN
 *     AGAIN     the newest, in its       it passes, and becomes the proven one    NONE
 *               second attempt or        it fails, and `shifts` is 0              REFUSED
 *               in its shift             it fails, and `shifts` is above 0        FAILED
 *     REFUSED   the proven version       another version comes, or SIGHUP         NONE
 *
 * Without a proven version there are no shifts: the newest stays in place, and bakes until it
 * passes. A trial has one attempt, and gets no verdict. A canary that has passed its bake still
 * fails if it becomes unhealthy before the trial ends.
 *
 * The invariants, of which tests/unit/deliver/machine/world_invariants.c checks the first two:
 *
 *   - Only a version that the service has loaded, and that CMD has passed with, becomes proven.
 *   - A machine that is well loads a bad version at most twice.
 *   - A version is refused only if the proven one has passed a whole bake between two of its
 *     failures. So an outage that fails both versions refuses neither.
 *   - CMD never runs during a grace.
 *
 * A reload that cannot be started sends the machine back, but never refuses a version, because the
 * service has not seen it. If CMD cannot be started, that counts as any other failure, because the
 * version may have made the service use up all processes or memory.
 *
 * The second attempt follows a random pause of at most a bake, so that a fleet does not make it all
 * at once.
 *
 * The shifts of the proven version double from 10 s up to 10 minutes, so that a long outage causes
 * few restarts. If a delivery or reload fails, it is retried until the shift ends.
 *
 * Frequent changes must not keep a version from being judged. So neither live data nor a new
 * version prolongs a grace that is running. And a version that replaces an unproven one inherits
 * that version's count of failures, until CMD passes. A trial starts afresh, with its own grace and
 * no failures.
 *
 * The start time is how long the proven version last took from its reload to its first pass. The
 * allowance is the part of it that exceeds the grace. After the grace, a bake is patient this long:
 *
 *     first attempt    Not at all, so that a bad change is found quickly. A service that was
 *                      already failing just before the change, as at boot, gets 10 s.
 *     going back       The allowance, or a minute if the proven version has never been measured.
 *     second attempt   The allowance.
 *     trial            The allowance, but at least 10 s on a machine that was unhealthy.
 *     newest's shift   The allowance, but at least 10 s. Without a measurement, the shifts double
 *                      from 10 s up to a minute, so a slow service gets enough time in the end.
 *
 * While a bake is patient, a reload that fails is retried too.
 *
 * The proven version needs a whole bake only in its shift. At other times its bake ends with the
 * first pass, or with the third failure.
 *
 * Between bakes, a watching machine runs CMD at each heartbeat. Three failures in a row of the
 * same version make it unhealthy, during a bake too, and one pass ends that. After a failure, CMD
 * runs once a second. Once the machine is unhealthy, that pause doubles up to the heartbeat. */
#pragma once

#include "deliver/machine/saved_state.h"

#define HEALTH_PERIOD_MS    1000
#define HEALTH_FAILURES_MAX 3
#define HEALTH_PATIENCE_MS  10000
#define HEALTH_START_MAX_MS 60000
#define HEALTH_SHIFT_MAX_MS 600000

enum health_verdict_ruling {
    RULING_NONE,
    RULING_PASSED,         /* the files in place, which were not proven, have passed a bake */
    RULING_FAILED,         /* they must not stay */
    RULING_SECOND_ATTEMPT, /* the newest version may return, after a random pause */
    RULING_NEWEST_SHIFT,   /* it returns at once */
};

struct health_verdict {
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
struct health_verdict_run {
    const struct err *why; /* NULL: it has passed */
    uint64_t wall_s;
};

/* A round whose files are in place and loaded. */
struct health_verdict_change {
    uint64_t began_ms;
    uint64_t patience_end_ms; /* if the patience began with a failed reload; else 0 */
    enum machine_standing before;
    bool is_minor; /* nothing has changed, or only live data */
    bool has_reloaded;
};

static inline bool health_verdict_is_baking(const struct health_verdict *v)
{
    return v->bake.start_ms != MACHINE_NEVER;
}

static inline bool health_verdict_is_unhealthy(const struct health_verdict *v)
{
    return v->row.failures >= HEALTH_FAILURES_MAX;
}

/* Takes up the bake that a restart has cut off. */
void health_verdict_start(struct health_verdict *v, const struct machine_rules *rules,
                          const struct saved_state *saved, uint64_t now_ms);
/* Returns the start time without the grace, or `unknown_ms` if it was never measured. */
uint64_t health_verdict_start_ms(const struct machine_rules *rules, const struct saved_state *saved,
                                 uint64_t unknown_ms);
/* By how much the grace has been too short. An outage also delays a first pass, so this is the
 * smaller of the last two measurements. */
uint64_t health_verdict_lacking_grace_ms(const struct health_verdict *v,
                                         const struct machine_rules *rules);
/* How long the bake of files with this standing is patient. */
uint64_t health_verdict_patience_ms(const struct machine_rules *rules,
                                    const struct saved_state *saved,
                                    enum machine_standing standing);
/* Call it just before the newest version is put in place. `has_run` is false if a grace has kept
 * CMD from running. Returns false if the version must wait for the proven one to pass again. */
bool health_verdict_allows_change(struct health_verdict *v, const struct machine_rules *rules,
                                  struct saved_state *saved, bool has_run, uint64_t now_ms);
/* Begins the grace and the bake that a round needs. `saved` has the new standing. */
void health_verdict_take_change(struct health_verdict *v, const struct machine_rules *rules,
                                const struct saved_state *saved,
                                const struct health_verdict_change *change, uint64_t now_ms);
/* The bake starts at the end of the grace, or now if that is over. */
void health_verdict_begin_bake(struct health_verdict *v, const struct machine_rules *rules,
                               uint64_t patience_ms, uint64_t now_ms);
/* Ends the bake without a ruling, and cancels its run. */
void health_verdict_end_bake(struct health_verdict *v, const struct machine_rules *rules,
                             uint64_t now_ms);

void health_verdict_begin_run(struct health_verdict *v, uint64_t now_ms);
/* For the run before a change, which is no part of a bake. */
void health_verdict_count_run(struct health_verdict *v, const struct machine_rules *rules,
                              struct health_verdict_run run);
/* For all other runs. It sets the verdict in `saved`. */
enum health_verdict_ruling health_verdict_end_run(struct health_verdict *v,
                                                  const struct machine_rules *rules,
                                                  struct saved_state *saved,
                                                  struct health_verdict_run run);

/* The bake or the reload of the newest version has failed. */
void health_verdict_blame_newest(struct saved_state *saved, uint64_t version, uint64_t index,
                                 const struct err *why);
/* The shift of the proven version is over, and it has not passed. */
void health_verdict_blame_proven(const struct health_verdict *v, struct saved_state *saved);
