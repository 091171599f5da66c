#include "deliver/push/fleet.h"

#include "base/mem.h"
#include "cli/common/preview.h"
#include "cli/common/reply.h"
#include "cli/tree/key_path.h"
#include "deliver/report/key_set.h"

#include <stdlib.h>

#define UNREAD_NAMED_MAX 20

static char *copy_text(struct span text)
{
    char *copy = mem_zalloc(text.len + 1);

    return memcpy(copy, text.ptr, text.len);
}

void fleet_init(struct fleet *fleet, const char *directory, const char *cluster,
                const json_t *operations)
{
    *fleet = (struct fleet){.directory = mem_strdup(directory),
                            .cluster = mem_strdup(cluster),
                            .values = json_array(),
                            .touched = json_object(),
                            .read = json_object(),
                            .holders = json_object()};
    for (size_t i = 0; i < json_array_size(operations); i++) {
        const json_t *operation = json_array_get(operations, i);

        key_set_add(fleet->touched, node_text(operation, "key"));
        if (json_object_get(operation, "value") != NULL ||
            json_object_get(operation, "value64") != NULL)
            CP_ASSERT(json_array_append(fleet->values, json_object_get(operation, "key")) == 0);
    }
}

/* ---- machines ---- */

/* Returns those that the change touches. */
static json_t *note_inputs(struct fleet *fleet, const struct report *report)
{
    json_t *inputs = json_object();

    for (size_t i = 0; i < report_inputs_count(report); i++) {
        const char *key = report_input_at(report, i).key;

        if (!report_is_foreign(report, fleet->cluster))
            key_set_add(fleet->read, span_of(key));
        if (key_set_meets(fleet->touched, span_of(key)))
            CP_ASSERT(json_object_set_new(inputs, key, json_null()) == 0);
    }
    if (report->inputs_count == 0 && key_path_is_below(span_of(report->key), fleet->pushed))
        fleet->has_unknown_inputs = true;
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
    if (report->has_two_writers)
        return "shares its report with another pull";
    if (report->heartbeat_ms > 0)
        return NULL;
    return report->inputs_count > 0 ? "runs pull without --watch" : "runs a pull that is too old";
}

static void note_holder(struct fleet *fleet, struct span key, const struct report *report,
                        uint64_t ttl_s)
{
    if (report->lock.use == REPORT_LOCK_HELD && !report->tries_again &&
        (report->state == REPORT_FAILED || report_is_unhealthy(report)) &&
        !report_is_gone(report, ttl_s) && !report_is_foreign(report, fleet->cluster))
        CP_ASSERT(json_object_set_new(fleet->holders, report->lock.key,
                                      json_stringn_nocheck(key.ptr, key.len)) == 0);
}

void fleet_note_holder(struct fleet *fleet, struct span key, struct span text, uint64_t ttl_s)
{
    struct report report;

    if (!report_parse(text, &report))
        return;
    note_holder(fleet, key, &report, ttl_s);
    report_fini(&report);
}

void fleet_forget_holders(struct fleet *fleet)
{
    CP_ASSERT(json_object_clear(fleet->holders) == 0);
}

const char *fleet_unhealthy_holder(const struct fleet *fleet, const char *lock)
{
    return json_string_value(json_object_get(fleet->holders, lock));
}

void fleet_add_report(struct fleet *fleet, struct span key, struct span text, uint64_t ttl_s)
{
    struct report report;

    if (!report_parse(text, &report))
        return;
    fleet->reports++;
    fleet->has_readers = fleet->has_readers || reads_below_pushed(fleet, &report);
    note_holder(fleet, key, &report, ttl_s);

    struct fleet_machine machine = {
        .absence = absence_of(fleet, &report, ttl_s),
        .inputs = note_inputs(fleet, &report),
        .has_health = report.has_health,
        .is_current = report.state == REPORT_CURRENT,
        .is_unhealthy = report_is_unhealthy(&report),
    };

    if (json_object_size(machine.inputs) == 0) {
        json_decref(machine.inputs);
        report_fini(&report);
        return;
    }
    machine.template = mem_strdup(report.template);
    machine.lock = mem_strdup(report.lock.key);
    report_fini(&report);
    machine.standing = machine.absence != NULL ? FLEET_ABSENT : FLEET_IDLE;
    machine.key = copy_text(key);
    machine.name = report_name(span_of(machine.key), span_of(fleet->directory)).ptr;
    fleet->machines = mem_grow(fleet->machines, fleet->count, sizeof(machine));
    fleet->machines[fleet->count++] = machine;
}

void fleet_name_unread(const struct fleet *fleet, struct buf *out)
{
    size_t count = 0;

    for (size_t i = 0; i < json_array_size(fleet->values) && !fleet->has_unknown_inputs; i++) {
        struct span key = span_of(json_text(json_array_get(fleet->values, i)));

        if (key_set_meets(fleet->read, key) || count++ >= UNREAD_NAMED_MAX)
            continue;
        buf_span(out, count == 1 ? SPAN("Warning: no machine reads ") : SPAN(", "));
        preview_text(out, key);
    }
    if (count > UNREAD_NAMED_MAX)
        buf_printf(out, " and %zu more", count - UNREAD_NAMED_MAX);
    if (count > 0)
        buf_char(out, '\n');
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
    char *text = copy_text(name);

    if (json_object_get(numbers, text) == NULL) {
        CP_ASSERT(json_object_set_new_nocheck(numbers, text,
                                              json_integer((json_int_t)fleet->pools_count)) == 0);
        add_pool(fleet, kind, name);
    }

    struct fleet_pool *pool = &fleet->pools[json_integer_value(json_object_get(numbers, text))];

    mem_free(text);
    return pool;
}

void fleet_make_pools(struct fleet *fleet)
{
    json_t *directories = json_object(), *templates = json_object(), *inputs = json_object();

    if (fleet->count > 0)
        qsort(fleet->machines, fleet->count, sizeof(*fleet->machines), best_first);
    for (size_t i = 0; i < fleet->count; i++) {
        struct fleet_machine *machine = &fleet->machines[i];
        const char *holder = fleet_unhealthy_holder(fleet, machine->lock);
        const char *input;
        json_t *unused;

        if (holder != NULL && strcmp(holder, machine->key) == 0)
            add_member(add_pool(fleet, FLEET_BY_LOCK, span_of(machine->name)), machine);
        add_member(pool_named(fleet, directories, FLEET_BY_DIRECTORY,
                              key_set_parent(span_of(machine->key))),
                   machine);

        struct fleet_pool *template =
            pool_named(fleet, templates, FLEET_BY_TEMPLATE, span_of(machine->template));

        add_member(template, machine);
        machine->template_pool = (size_t)(template - fleet->pools);
        json_object_foreach(machine->inputs, input, unused)
            add_member(pool_named(fleet, inputs, FLEET_BY_INPUT, span_of(input)), machine);
    }
    json_decref(directories);
    json_decref(templates);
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
        mem_free(fleet->machines[i].template);
        mem_free(fleet->machines[i].lock);
        json_decref(fleet->machines[i].inputs);
        buf_fini(&fleet->machines[i].report);
        buf_fini(&fleet->machines[i].obstacle);
    }
    mem_free(fleet->pools);
    mem_free(fleet->machines);
    mem_free(fleet->directory);
    mem_free(fleet->cluster);
    json_decref(fleet->values);
    json_decref(fleet->touched);
    json_decref(fleet->read);
    json_decref(fleet->holders);
}
