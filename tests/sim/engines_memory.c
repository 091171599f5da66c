/* Memory: in every third seed, the members have budgets of different sizes, and an importer
 * sends bursts of large values until the smallest member is full. Now and then it deletes some, or
 * keeps their history. The budgets are far below the least --max-memory, so that filling is cheap.
 *
 * What admission promises:
 *   no import takes the data above the limit of a member that has reported to the leader
 *   an import is refused for memory only if the data is near a limit, and is then never applied
 *   once the imports are deleted, all clients are served again (engines_client.c) */
#include "engines.h"

#include "base/mem.h"
#include "base/num.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

enum { IMPORTS_MAX = 8192, BURST_MAX = 24, DIRECTORIES = 4 };

#define LEAST_LIMIT_BYTES (UINT64_C(256) * 1024) /* a quarter of it is for data */
/* Together with its change in the history, a value is not too large for a member that is full. */
#define VALUE_BYTES_MAX 3500
/* Admission judges a write by the tree as it is, which the small writes before it may still change,
 * and it leaves out timers and leases. */
#define ESTIMATE_ERROR_BYTES 2048

static struct import {
    uint64_t data_limit_bytes; /* that the leader had to respect; 0: none */
    bool is_refused, is_applied;
} imports[IMPORTS_MAX];
static unsigned n_imports;

/* ---- budgets ---- */

/* Not drawn, so that it is the same after a restart. */
static uint64_t limit_of(unsigned n)
{
    return LEAST_LIMIT_BYTES + sim_mix(sim_mix(sim->seed, 0x11), n) % 4 * LEAST_LIMIT_BYTES / 2;
}

struct memory_budget *budget_start(struct sim_member *m)
{
    if (!sim->weather.budgets)
        return NULL;
    memory_budget_init(&m->budget, limit_of(m->n));
    return &m->budget;
}

/* The real process holds all members and the simulation, and its size differs from run to run. */
uint64_t __wrap_memory_resident(void);

uint64_t __wrap_memory_resident(void)
{
    return 0;
}

static struct store_stats stats_of(const struct sim_member *m)
{
    struct store_stats stats;
    store_stats(m->engine->state.store, &stats);
    return stats;
}

void budget_measure(struct sim_member *m)
{
    if (!sim->weather.budgets || !m->up)
        return;
    uint64_t data_bytes = stats_of(m).data_bytes;
    /* It stays below the ceiling, which a build with a sanitizer does not have. */
    uint64_t limit_bytes = m->budget.limit_bytes;
    uint64_t resident_bytes = limit_bytes / 4 + num_min(data_bytes, limit_bytes / 2);
    memory_budget_measured(&m->budget, resident_bytes, data_bytes);
    engine_measured(m->engine, resident_bytes, REPORT_UNKNOWN, 0);
}

/* ---- checks ---- */

/* Returns NULL for any other command. An import creates /m/DIRECTORY/NUMBER. */
static struct import *import_of(const struct command *c)
{
    if (c->kind != COMMAND_STORE || c->op.verb != OP_PUT || !span_starts(c->op.path, SPAN("/m/")))
        return NULL;
    size_t number = 0;
    for (size_t i = strlen("/m/0/"); i < c->op.path.len; i++)
        number = number * 10 + (size_t)(c->op.path.ptr[i] - '0');
    return &imports[number];
}

/* The key history gives way to other data. It can also exceed the limit for a moment, because
 * admission does not foresee what the rules and deletes that are on their way add to it. */
static uint64_t bytes_without_history(const struct sim_member *m)
{
    struct store_stats stats = stats_of(m);
    return stats.data_bytes - stats.history_bytes;
}

static uint64_t least_known_data_limit(struct sim_member *leader)
{
    uint64_t least_bytes = limit_of(leader->n);
    for (unsigned n = 1; n <= sim->used; n++) {
        uint64_t id = sim->member[n].id;
        const struct known_peer *peer = member_reports_find(&leader->engine->reports, id);
        if (peer != NULL && peer->has_report &&
            member_find(&leader->engine->state.members.table, id) != NULL)
            least_bytes = num_min(least_bytes, limit_of(n));
    }
    return memory_data_limit(least_bytes);
}

static void check_verdict(struct sim_member *leader, struct import *import, uint64_t value_bytes,
                          enum admission_verdict verdict)
{
    uint64_t limit_bytes = least_known_data_limit(leader);
    uint64_t needed_bytes = bytes_without_history(leader) + value_bytes;
    sim_say(3, "m%u judges import %td: verdict %d for %" PRIu64 " of %" PRIu64 " bytes", leader->n,
            import - imports, verdict, needed_bytes, limit_bytes);
    if (verdict == ADMISSION_REFUSE && needed_bytes + ESTIMATE_ERROR_BYTES <= limit_bytes)
        sim_fail("REFUSED-EARLY m%u: the data would take %" PRIu64 " of %" PRIu64 " bytes",
                 leader->n, needed_bytes, limit_bytes);
    /* A new leader does not count the growth by entries of earlier terms until it applies them. */
    bool knows_growth = leader->engine->state.term == leader->lead_term;
    import->data_limit_bytes = knows_growth ? limit_bytes : 0;
}

enum admission_verdict __wrap_admission_judge(struct admission *a, struct blob *command,
                                              uint64_t ahead_bytes, struct memory_shortage *why);
enum admission_verdict __real_admission_judge(struct admission *a, struct blob *command,
                                              uint64_t ahead_bytes, struct memory_shortage *why);

enum admission_verdict __wrap_admission_judge(struct admission *a, struct blob *command,
                                              uint64_t ahead_bytes, struct memory_shortage *why)
{
    struct command c;
    planted_admission(a);
    enum admission_verdict verdict = __real_admission_judge(a, command, ahead_bytes, why);
    sim->total.compactions += verdict == ADMISSION_COMPACT;
    sim->total.held_back += verdict == ADMISSION_WAIT;
    if (sim->weather.budgets && is_checked(sim->inside) &&
        command_decode(blob_span(command), &c, NULL) == 0 && import_of(&c) != NULL)
        check_verdict(sim->inside, import_of(&c), c.op.value.len, verdict);
    return verdict;
}

void imports_applied(const struct sim_member *m, const struct command *c)
{
    struct import *import = import_of(c);
    if (import == NULL)
        return;
    if (import->is_refused || import->is_applied)
        sim_fail("IMPORT %td is applied, although it was %s before", import - imports,
                 import->is_refused ? "refused" : "applied");
    import->is_applied = true;
    sim->total.imported++;
    uint64_t data_bytes = bytes_without_history(m);
    if (import->data_limit_bytes != 0 &&
        data_bytes > import->data_limit_bytes + ESTIMATE_ERROR_BYTES)
        sim_fail("DATA-LIMIT import %td makes the data %" PRIu64 " bytes, the limit is %" PRIu64,
                 import - imports, data_bytes, import->data_limit_bytes);
}

/* ---- the importer ---- */

static void on_done(struct proposal *p)
{
    struct import *import = p->owner;
    if (!sim->inside->muted && p->code == V2_NO_MEMORY) {
        if (import == NULL || import->is_applied)
            sim_fail("NO-MEMORY at m%u for a write that %s", sim->inside->n,
                     import == NULL ? "adds no data" : "was applied");
        import->is_refused = true;
        sim->total.no_memory++;
    }
    event_unref(p->event);
    buf_fini(&p->cause);
    mem_free(p);
}

/* IMPORT is NULL for a command that adds no data. */
static void propose(const struct command *c, struct import *import)
{
    struct sim_member *m = member_any();
    if (m == NULL)
        return;
    struct proposal *p = mem_zalloc(sizeof(*p));
    p->owner = import;
    p->done = on_done;
    p->command = command_encode(c);
    if (engine_propose(m->engine, &p)) {
        member_post(m);
        return;
    }
    blob_unref(p->command);
    mem_free(p);
}

static void import_value(void)
{
    char path[32], value[VALUE_BYTES_MAX];
    size_t value_bytes = 1 + sim_below(sizeof(value));
    memset(value, 'v', value_bytes);
    snprintf(path, sizeof(path), "/m/%u/%u", (unsigned)sim_below(DIRECTORIES), n_imports);
    struct store_op op = {
        .verb = OP_PUT, .path = span_of(path), .value = span_make(value, value_bytes)};
    propose(&(struct command){.kind = COMMAND_STORE, .op = op}, &imports[n_imports++]);
}

static void delete_directory(const char *path)
{
    struct store_op op = {.verb = OP_DELETE, .flags = OP_DIR | OP_RECURSIVE, .path = span_of(path)};
    propose(&(struct command){.kind = COMMAND_STORE, .op = op}, NULL);
}

static void keep_history(void)
{
    struct past_op rule = {
        .verb = PAST_KEEP, .key = SPAN("/m"), .age_s = 3600, .bytes = LEAST_LIMIT_BYTES};
    propose(&(struct command){.kind = COMMAND_HISTORY, .history = rule}, NULL);
}

void imports_turn(void)
{
    char path[32];
    uint64_t what = sim_below(100);
    if (sim->settling)
        return;
    if (sim->healed) {
        delete_directory("/m");
        delete_directory("/q"); /* the clients only add to it */
    } else if (what < 25) {
        snprintf(path, sizeof(path), "/m/%u", (unsigned)sim_below(DIRECTORIES));
        delete_directory(path);
    } else if (what < 28) {
        keep_history();
    } else {
        for (uint64_t left = 1 + sim_below(BURST_MAX); left > 0 && n_imports < IMPORTS_MAX; left--)
            import_value();
    }
    sim_push((struct item){.at = sim->now + (1 + sim_below(2000)) * MS, .what = HAPPEN_IMPORT});
}
