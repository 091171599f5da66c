/* sim_engines: runs clusters of whole members, one seed after the other.
 *
 * Usage: sim_engines [--members N] [--plant NAME] [--seconds N] [--no-snapshots]
 *                     [--no-budgets] [--mistakes] [-v|-vv] [--quiet] FROM TO
 * Runs the seeds FROM … TO - 1. Ends with 1 when one breaks a promise, and says how to repeat it.
 */
#include "engines.h"

#include "base/log.h"

#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/wait.h>
#include <unistd.h>

#define MOMENT_EVENTS 20000
#define HANG_S        300 /* of a seed; they take less than one */

static void happen(struct item *it)
{
    struct sim_member *m = it->what <= HAPPEN_CRASH ? &sim->member[it->who] : NULL;
    if (m != NULL && (!m->up || m->life != it->life))
        return;
    switch (it->what) {
    case HAPPEN_STEP:
        if (it->at == m->step_at)
            member_step(m);
        break;
    case HAPPEN_LOG:
        member_log(m);
        break;
    case HAPPEN_SPARE:
        member_spare(m);
        break;
    case HAPPEN_JOB:
        member_job(m);
        break;
    case HAPPEN_END:
        member_end(m);
        break;
    case HAPPEN_CRASH:
        if (!sim->healed && !copies_pending())
            chaos_crash(it->who);
        break;
    case HAPPEN_FRAME:
        wire_arrive(it->parcel);
        break;
    case HAPPEN_RESTART:
        if (!sim->member[it->who].up && !sim->member[it->who].removed)
            member_start(it->who);
        break;
    case HAPPEN_CLIENT:
        client_turn(it->who);
        break;
    case HAPPEN_WATCH:
        watch_turn(it->who, it->life);
        break;
    case HAPPEN_STREAM:
        stream_turn(it->who);
        break;
    case HAPPEN_HOLDER:
        leases_turn(it->who);
        break;
    case HAPPEN_IMPORT:
        imports_turn();
        break;
    case HAPPEN_CHAOS:
        chaos_strike();
        break;
    case HAPPEN_PROBE:
        chaos_probe();
        break;
    }
}

/* Time has to pass: a member that always has something due at once would go on for ever. */
static void count_moment(uint64_t at)
{
    static uint64_t n;
    n = at / MS == sim->now / MS ? n + 1 : 0;
    if (n > MOMENT_EVENTS)
        sim_fail("SPINNING %lu events within a millisecond", n);
}

void sim_run_until(uint64_t end)
{
    struct item it;
    while (sim->agenda.n > 0 && sim->agenda.entries[0].at < end && sim_pop(&it)) {
        count_moment(it.at);
        sim->now = it.at;
        happen(&it);
    }
    sim->now = end;
}

/* All stand at the same entry in the end: something may just have expired. */
static void run(void)
{
    struct item it = {.parcel = NULL};
    chaos_weather();
    chaos_begin();
    while (sim_pop(&it) &&
           (it.at < sim->end || (it.at < sim->end + 3 * SECOND && !truth_together()))) {
        count_moment(it.at);
        sim->now = it.at;
        sim->total.events++;
        if (sim->now >= sim->chaos_end && !sim->healed)
            chaos_heal();
        if (sim->now >= sim->roll_at)
            chaos_roll();
        if (sim->now >= sim->settle_at && !sim->settling)
            client_settle();
        happen(&it);
        it.parcel = NULL;
    }
    parcel_free(it.parcel);
    truth_converged();
    client_end();
}

/* Drops the references that the simulation holds, because they would hide the members' leaks. */
static void release(void)
{
    struct item it;
    for (unsigned i = 1; i <= MEMBERS; i++)
        member_forget(i);
    while (sim_pop(&it))
        parcel_free(it.parcel);
    for (size_t i = 0; i < CP_COUNT(sim->watch); i++)
        subscription_release(&sim->watch[i].w.subscription);
    truth_release();
    copies_release();
    streams_release();
    planted_release();
}

static void say_how_to_repeat(void)
{
    char line[256];
    int n = snprintf(line, sizeof(line), "repeat: sim_engines --seconds %u", sim->opt.seconds);
    if (sim->opt.mistakes)
        n += snprintf(line + n, sizeof(line) - (size_t)n, " --mistakes");
    if (sim->opt.no_snapshots)
        n += snprintf(line + n, sizeof(line) - (size_t)n, " --no-snapshots");
    if (sim->opt.no_budgets)
        n += snprintf(line + n, sizeof(line) - (size_t)n, " --no-budgets");
    if (sim->opt.members > 0)
        n += snprintf(line + n, sizeof(line) - (size_t)n, " --members %u", sim->opt.members);
    if (sim->opt.planted != PLANT_NOTHING)
        n += snprintf(line + n, sizeof(line) - (size_t)n, " --plant %s",
                      planted_names[sim->opt.planted]);
    n += snprintf(line + n, sizeof(line) - (size_t)n, " -v %lu %lu\n", sim->seed, sim->seed + 1);
    (void)!write(STDOUT_FILENO, line, (size_t)n);
}

/* An assertion of the members' own is a finding like any other, and so is a loop without end. */
static void on_abort(int sig)
{
    say_how_to_repeat();
    signal(sig, SIG_DFL);
    raise(sig);
}

/* True when the seed keeps every promise. */
static bool run_seed(uint64_t seed)
{
    sim->seed = seed;
    sim->random = sim_mix(0x5eed, seed) | 1;
    alarm(HANG_S);
    bool whole = setjmp(sim->broken) == 0;
    if (whole && sim->opt.mistakes)
        mistakes_run();
    else if (whole)
        run();
    else
        printf("seed %lu at %.4f s: %s\n", seed, (double)sim->now / (double)SECOND, sim->why);
    sim->total.virtual_ns += sim->now;
    if (whole)
        release();
    fflush(stdout);
    if (!whole)
        say_how_to_repeat();
    return whole;
}

/* Each seed gets a process of its own, so that no variable of the simulation or of the program
 * carries anything over to the next seed. Only the totals come back. */
static bool run_seed_in_child(uint64_t seed)
{
    int status;
    struct totals *total =
        mmap(NULL, sizeof(*total), PROT_READ | PROT_WRITE, MAP_SHARED | MAP_ANONYMOUS, -1, 0);
    CP_ASSERT(total != MAP_FAILED);
    *total = sim->total;
    pid_t child = fork();
    if (child == 0) {
        bool whole = run_seed(seed);
        *total = sim->total;
        exit(!whole); /* not _exit: the search for leaks and the coverage run at exit */
    }
    if (child < 0 || waitpid(child, &status, 0) != child) {
        perror("sim_engines: run a seed in a process of its own");
        exit(2);
    }
    sim->total = *total;
    munmap(total, sizeof(*total));
    if (WIFSIGNALED(status))
        fprintf(stderr, "seed %lu: %s\n", seed, strsignal(WTERMSIG(status)));
    return status == 0;
}

static void say_totals(uint64_t failed)
{
    const struct totals *t = &sim->total;
    printf(
        "%lu seeds, %lu failed; %.0f virtual seconds; %lu events, %lu entries, %lu acknowledged "
        "(%lu "
        "refused), %lu without an outcome, %lu reads, %lu quorum reads, %lu watched, %lu synced, %lu expired, "
        "%lu elections, %lu crashes, %lu ends, %lu installs, %lu changes, %lu transfers, "
        "%lu times forgotten, %lu snapshots owed, %lu outdated, %lu done with leases, "
        "%lu nights made up for, %lu excluded, %lu imported, %lu without memory, "
        "%lu times held back, %lu compactions, %lu upgrades, %lu reads of the past "
        "(%lu from saved changes)\n",
        t->runs, failed, (double)t->virtual_ns / (double)SECOND, t->events, t->entries, t->acked,
        t->refused, t->unknown, t->reads, t->quorum_reads, t->watched, t->synced, t->expired, t->elections,
        t->crashes, t->ends, t->installs, t->changes, t->transfers, t->forgotten, t->owed,
        t->outdated, t->leased, t->skipped, t->excluded, t->imported, t->no_memory, t->held_back,
        t->compactions, t->upgrades, t->past_reads, t->saved_reads);
}

static unsigned plant_of(const char *name)
{
    for (unsigned i = 0; i < PLANTS; i++)
        if (strcmp(planted_names[i], name) == 0)
            return i;
    fprintf(stderr, "no such plant: %s\n", name);
    exit(2);
}

static unsigned number(const char *s)
{
    return (unsigned)strtoul(s, NULL, 0);
}

int main(int argc, char **argv)
{
    static struct sim_member members[MEMBERS + 1];
    uint64_t range[2] = {1, 2}, failed = 0;
    unsigned n = 0;
    bool quiet = false;
    sim->member = members;
    sim->opt.seconds = 60;
    for (int i = 1; i < argc; i++) {
        if (strcmp(argv[i], "--members") == 0 && i + 1 < argc)
            sim->opt.members = number(argv[++i]);
        else if (strcmp(argv[i], "--seconds") == 0 && i + 1 < argc)
            sim->opt.seconds = number(argv[++i]);
        else if (strcmp(argv[i], "--no-snapshots") == 0)
            sim->opt.no_snapshots = true;
        else if (strcmp(argv[i], "--no-budgets") == 0)
            sim->opt.no_budgets = true;
        else if (strcmp(argv[i], "--plant") == 0 && i + 1 < argc)
            sim->opt.planted = plant_of(argv[++i]);
        else if (strcmp(argv[i], "--mistakes") == 0)
            sim->opt.mistakes = true;
        else if (strcmp(argv[i], "--quiet") == 0)
            quiet = true;
        else if (argv[i][0] == '-' && argv[i][1] == 'v')
            sim->opt.verbose = (int)strlen(argv[i]) - 1;
        else if (n < 2)
            range[n++] = strtoull(argv[i], NULL, 0);
    }
    sim->opt.mistakes |= planted(PLANT_LINEAGE_UNTOLD);
    log_set_level(sim->opt.verbose > 1 ? LOG_DEBUG : LOG_ERROR);
    if (quiet || sim->opt.verbose == 0)
        log_set_level(LOG_ERROR + 1);
    signal(SIGABRT, on_abort);
    signal(SIGSEGV, on_abort);
    signal(SIGALRM, on_abort);
    bool is_single = range[1] == range[0] + 1; /* it runs here, where a debugger follows it */
    for (uint64_t seed = range[0]; seed < range[1]; seed++) {
        bool whole = is_single ? run_seed(seed) : run_seed_in_child(seed);
        sim->total.runs++;
        failed += !whole;
        if (!whole && sim->opt.planted != PLANT_NOTHING)
            break;
    }
    if (!quiet)
        say_totals(failed);
    return failed > 0;
}
