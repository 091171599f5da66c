#include "deliver/push/fleet.h"

#include "base/mem.h"
#include "cli/common/preview.h"
#include "cli/common/reply.h"
#include "cli/tree/key_path.h"

#include <stdlib.h>

static char *copy_text(struct span text)
{
    char *copy = mem_zalloc(text.len + 1);

    return memcpy(copy, text.ptr, text.len);
}

/* The root is its own parent. */
static struct span parent_of(struct span key)
{
    const char *slash = memrchr(key.ptr, '/', key.len);

    return slash != NULL && slash > key.ptr ? span_make(key.ptr, (size_t)(slash - key.ptr))
                                            : SPAN("/");
}

static const json_t *find(const json_t *set, struct span key)
{
    char *name = copy_text(key);
    const json_t *value = json_object_get(set, name);

    mem_free(name);
    return value;
}

static void put(json_t *set, struct span key, json_t *value)
{
    char *name = copy_text(key);

    CP_ASSERT(json_object_set_new_nocheck(set, name, value) == 0);
    mem_free(name);
}

void fleet_init(struct fleet *fleet, const char *directory, const char *cluster,
                const json_t *operations)
{
    *fleet = (struct fleet){.directory = mem_strdup(directory),
                            .cluster = mem_strdup(cluster),
                            .touched = json_object()};
    for (size_t i = 0; i < json_array_size(operations); i++) {
        struct span key = node_text(json_array_get(operations, i), "key");

        put(fleet->touched, key, json_true());
        for (key = parent_of(key); find(fleet->touched, key) == NULL; key = parent_of(key))
            put(fleet->touched, key, json_false());
    }
}

/* ---- machines ---- */

static bool is_touched(const struct fleet *fleet, struct span input)
{
    if (find(fleet->touched, input) != NULL)
        return true;
    while (input.len > 1) {
        input = parent_of(input);
        if (json_is_true(find(fleet->touched, input)))
            return true;
    }
    return false;
}

static json_t *touched_inputs(const struct fleet *fleet, const struct report *report)
{
    json_t *inputs = json_object();

    for (size_t i = 0; i < report_inputs_count(report); i++) {
        struct span key = span_of(report_input_at(report, i).key);

        if (is_touched(fleet, key))
            put(inputs, key, json_null());
    }
    return inputs;
}

/* An older pull names only its first input, so nobody knows that a change leaves it alone. */
static bool reads_below_pushed(const struct fleet *fleet, const struct report *report)
{
    for (size_t i = 0; i < report->inputs_count && fleet->pushed.len > 0; i++) {
        if (key_path_is_below(span_of(report->inputs[i].key), fleet->pushed))
            return !report_is_foreign(report, fleet->cluster);
    }
    return false;
}

static const char *absence_of(const struct fleet *fleet, const struct report *report,
                              uint64_t ttl_s)
{
    if (report_is_foreign(report, fleet->cluster))
        return "has a report from another cluster";
    if (report_is_gone(report, ttl_s))
        return "is gone";
    if (report->heartbeat_ms > 0)
        return NULL;
    return report->inputs_count > 0 ? "runs pull without --watch" : "runs a pull that is too old";
}

void fleet_add_report(struct fleet *fleet, struct span key, struct span text, uint64_t ttl_s)
{
    struct report report;

    if (!report_parse(text, &report))
        return;
    fleet->reports++;
    fleet->has_readers = fleet->has_readers || reads_below_pushed(fleet, &report);

    struct fleet_machine machine = {
        .absence = absence_of(fleet, &report, ttl_s),
        .inputs = touched_inputs(fleet, &report),
        .has_health = report.has_health,
        .is_current = report.state == REPORT_CURRENT,
        .is_unhealthy = report.state == REPORT_UNHEALTHY || report.unhealthy.reason[0] != '\0',
    };

    report_fini(&report);
    if (json_object_size(machine.inputs) == 0) {
        json_decref(machine.inputs);
        return;
    }
    machine.standing = machine.absence != NULL ? FLEET_ABSENT : FLEET_IDLE;
    machine.key = copy_text(key);
    machine.name = report_name(span_of(machine.key), span_of(fleet->directory)).ptr;
    fleet->machines = mem_grow(fleet->machines, fleet->count, sizeof(machine));
    fleet->machines[fleet->count++] = machine;
}

/* ---- pools ---- */

/* A machine with a health check tells the most. One that is current is likely to be able to try. */
static int best_first(const void *left, const void *right)
{
    const struct fleet_machine *a = left, *b = right;

    if (a->has_health != b->has_health)
        return a->has_health ? -1 : 1;
    if (a->is_current != b->is_current)
        return a->is_current ? -1 : 1;
    return key_path_order(span_of(a->key), span_of(b->key));
}

static struct fleet_pool *add_pool(struct fleet *fleet, enum fleet_pool_kind kind, struct span name)
{
    fleet->pools = mem_grow(fleet->pools, fleet->pools_count, sizeof(*fleet->pools));
    fleet->pools[fleet->pools_count] = (struct fleet_pool){.kind = kind, .name = copy_text(name)};
    return &fleet->pools[fleet->pools_count++];
}

static void add_member(struct fleet_pool *pool, struct fleet_machine *machine)
{
    pool->members = mem_grow(pool->members, pool->count, sizeof(struct fleet_machine *));
    pool->members[pool->count++] = machine;
}

/* `numbers` has the position of each pool of this kind. */
static struct fleet_pool *pool_named(struct fleet *fleet, json_t *numbers,
                                     enum fleet_pool_kind kind, struct span name)
{
    const json_t *number = find(numbers, name);

    if (number != NULL)
        return &fleet->pools[json_integer_value(number)];
    put(numbers, name, json_integer((json_int_t)fleet->pools_count));
    return add_pool(fleet, kind, name);
}

void fleet_make_pools(struct fleet *fleet)
{
    json_t *directories = json_object(), *inputs = json_object();

    if (fleet->count > 0)
        qsort(fleet->machines, fleet->count, sizeof(*fleet->machines), best_first);
    for (size_t i = 0; i < fleet->count; i++) {
        struct fleet_machine *machine = &fleet->machines[i];
        struct fleet_pool *directory =
            pool_named(fleet, directories, FLEET_BY_DIRECTORY, parent_of(span_of(machine->key)));
        const char *input;
        json_t *unused;

        add_member(directory, machine);
        machine->directory = (size_t)(directory - fleet->pools);
        json_object_foreach(machine->inputs, input, unused)
            add_member(pool_named(fleet, inputs, FLEET_BY_INPUT, span_of(input)), machine);
    }
    json_decref(directories);
    json_decref(inputs);
}

static bool ends_with_name(const struct fleet_machine *machine, const char *name)
{
    size_t key_bytes = strlen(machine->key), name_bytes = strlen(name);

    return name_bytes < key_bytes && machine->key[key_bytes - name_bytes - 1] == '/' &&
           strcmp(machine->key + key_bytes - name_bytes, name) == 0;
}

/* Returns the number of machines that `name` can mean, and one of them in `*found`. */
static size_t find_machine(struct fleet *fleet, const char *name, struct fleet_machine **found)
{
    size_t count = 0;

    for (size_t i = 0; i < fleet->count; i++) {
        struct fleet_machine *machine = &fleet->machines[i];

        if (strcmp(machine->name, name) == 0 || strcmp(machine->key, name) == 0) {
            *found = machine;
            return 1;
        }
        if (ends_with_name(machine, name)) {
            *found = machine;
            count++;
        }
    }
    return count;
}

bool fleet_pick(struct fleet *fleet, const char *name, struct buf *why)
{
    struct fleet_machine *machine = NULL;
    size_t count = find_machine(fleet, name, &machine);

    if (count == 1 && machine->absence == NULL) {
        add_member(add_pool(fleet, FLEET_BY_NAME, span_of(machine->name)), machine);
        return true;
    }
    preview_text(why, span_of(name));
    if (count == 0) {
        buf_printf(why, " has no report in %s, or reads no key that changes", fleet->directory);
    } else if (count == 1) {
        buf_printf(why, " cannot try the change: it %s", machine->absence);
    } else {
        buf_printf(why, " can mean %zu machines; give a whole name, such as ", count);
        preview_text(why, span_of(machine->name));
    }
    return false;
}

void fleet_fini(struct fleet *fleet)
{
    for (size_t i = 0; i < fleet->pools_count; i++) {
        mem_free(fleet->pools[i].name);
        mem_free(fleet->pools[i].members);
    }
    for (size_t i = 0; i < fleet->count; i++) {
        mem_free(fleet->machines[i].key);
        json_decref(fleet->machines[i].inputs);
        buf_fini(&fleet->machines[i].report);
        buf_fini(&fleet->machines[i].obstacle);
    }
    mem_free(fleet->pools);
    mem_free(fleet->machines);
    mem_free(fleet->directory);
    mem_free(fleet->cluster);
    json_decref(fleet->touched);
}
