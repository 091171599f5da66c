#include "deliver/rollout/rollout_states.h"

#include "base/mem.h"
#include "base/num.h"
#include "base/proto/v2.h"
#include "cli/common/key_request.h"
#include "deliver/inputs/inputs.h"

struct rollout_input {
    uint32_t stamp;
    uint64_t index;        /* of its last change; UINT64_MAX if it is missing */
    uint64_t server_index; /* when it was read */
    bool has_ttl;          /* somewhere in it */
    bool is_unreadable;
    bool has_asked_history; /* then the next two are set, as in struct rollout_machine */
    bool has_later_change;
    uint64_t change_index;
};

static void limit_time(struct rollout_states *r)
{
    struct client *client = &r->session->client;
    uint64_t end_ms =
        num_max(r->end_ms, r->contact_ms + (uint64_t)opts_ms(r->session->global, "timeout"));

    client->limit_ns = r->total_limit_ns;
    if (r->end_ms != 0)
        client_limit_time(client, (int64_t)(num_excess(end_ms, clock_mono_ms()) * NS_PER_MS));
}

static enum exit_status explain(struct rollout_states *r, int rc, struct fail *f, struct err *e)
{
    r->is_unreachable = rc == ERR_NET && f->code == 0;
    r->is_refused = f->code > 0 && f->code < V2_RAFT_INTERNAL;
    fail_explain(f, e);
    return session_status_of(f);
}

/* Members may have been replaced during an outage. */
static enum exit_status find_members(struct rollout_states *r, struct err *e)
{
    struct fail f = {0};

    limit_time(r);
    r->session->client.is_patient = false;

    int rc = session_find_members(r->session, &f);
    enum exit_status status = f.connection ? explain(r, rc, &f, e) : EXIT_FINE;

    r->session->client.is_patient = true; /* the listing of a large fleet takes time */
    fail_fini(&f);
    return status;
}

/* Leaves `out` without nodes if the key is missing. */
static enum exit_status fetch(struct rollout_states *r, struct span key, struct fetched_tree *out,
                              struct err *e)
{
    struct fail f = {0};
    enum exit_status status = EXIT_FINE;

    limit_time(r);

    int rc = fetch_tree_exact(&r->session->client, key, NULL, out, &f);

    if (fail_is_missing(&f))
        out->server_index = f.index;
    else if (rc != 0)
        status = explain(r, rc, &f, e);
    if (!r->is_unreachable)
        r->contact_ms = clock_mono_ms();
    fail_fini(&f);
    return status;
}

/* ---- inputs ---- */

static enum exit_status read_input(struct rollout_states *r, struct span key,
                                   struct rollout_input *out, struct err *e)
{
    struct fetched_tree tree = {0};
    struct inputs *inputs = inputs_new(1);
    struct err why;
    enum exit_status status = fetch(r, key, &tree, &why);
    bool is_unreadable = status == EXIT_FINE
                             ? inputs_set(inputs, 0, key, tree.nodes, tree.count, &why) != 0
                             : r->is_refused;

    if (is_unreadable)
        status = EXIT_FINE; /* one input must not hide the machines that do not read it */
    else if (status != EXIT_FINE)
        content_refuse(key, why.text, e);
    *out = (struct rollout_input){.stamp = inputs->items[0].stamp,
                                  .index = tree.count > 0 ? tree.index : UINT64_MAX,
                                  .server_index = tree.server_index,
                                  .is_unreadable = is_unreadable};
    for (size_t i = 0; i < tree.count; i++)
        out->has_ttl = out->has_ttl || tree.nodes[i].has_expiration;
    inputs_free(inputs);
    fetched_tree_fini(&tree);
    return status;
}

/* `*out` is valid until the next call. */
static enum exit_status find_input(struct rollout_states *r, const char *key,
                                   struct rollout_input **out, struct err *e)
{
    const json_t *number = json_object_get(r->input_numbers, key);
    size_t count = json_object_size(r->input_numbers);
    struct rollout_input input;

    if (number != NULL) {
        *out = &r->inputs[json_integer_value(number)];
        return EXIT_FINE;
    }

    enum exit_status status = read_input(r, span_of(key), &input, e);

    if (status == EXIT_FINE) {
        r->inputs = mem_grow(r->inputs, count, sizeof(input));
        r->inputs[count] = input;
        *out = &r->inputs[count];
        CP_ASSERT(json_object_set_new(r->input_numbers, key, json_integer((json_int_t)count)) == 0);
    }
    return status;
}

/* `history` lists the newest change of the input. Only that can tell whether an earlier index or a
 * deletion belongs to the change. Without it, they may. */
static void place_change(struct rollout_input *input, uint64_t change, const json_t *history)
{
    const json_t *rule = json_array_get(json_object_get(history, "rules"), 0);
    const json_t *newest = json_array_get(json_object_get(history, "changes"), 0);
    uint64_t first = node_number(newest, "txn"), last = num_max(first, node_number(newest, "last"));
    uint64_t index = input->index != UINT64_MAX ? input->index : 0;

    input->has_asked_history = true;
    if (first <= change && change <= last && index <= last)
        input->change_index = first;
    else if (num_max(first, index) > change)
        input->has_later_change = true;
    else if (index == change || rule == NULL || node_number(rule, "oldest") >= change)
        input->change_index = change;
}

static enum exit_status ask_history(struct rollout_states *r, const char *key,
                                    struct rollout_input *input, struct err *e)
{
    struct key_request request = {.method = "GET", .route = "/v2/history", .key = key};
    struct http_reply reply = {0};
    struct fail f = {0};
    json_t *history = NULL;
    enum exit_status status = EXIT_FINE;

    buf_lit(&request.query, "hidden&keys&limit=1&quorum=true");
    limit_time(r);

    int rc = key_request_exchange(r->session, &request, &reply, &f);

    if (rc == 0 && reply.status == 200)
        rc = reply_json(&reply, &history, &f);
    if (rc == 0)
        place_change(input, r->change, history);
    else
        status = explain(r, rc, &f, e);
    json_decref(history);
    http_reply_fini(&reply);
    key_request_fini(&request);
    fail_fini(&f);
    return status;
}

/* Whether the machine has read `input` as rollout did, or later. `stored` is the index of the
 * report itself. No report of this cluster's history can tell of an index after that. */
static bool has_seen(const struct report *report, uint32_t stamp, uint64_t stored,
                     const struct rollout_input *input)
{
    bool has_stamps = report->inputs_count > 0;
    uint64_t read = has_stamps ? report->read : report->index;

    if (has_stamps && stamp == input->stamp)
        return true;
    if (read >= stored)
        return false;
    /* A refresh that adds a ttl changes the stamp, though nothing that a machine gets. */
    return read > input->server_index || ((!has_stamps || input->has_ttl) && read >= input->index);
}

/* ---- machines ---- */

/* Sets `input`, and makes a current machine behind or unknown. A failure is about the change that
 * rollout waits for even if live inputs have moved on. An older pull does not say what it has
 * failed on, only when. */
static enum exit_status compare(struct rollout_states *r, struct rollout_machine *machine,
                                uint64_t stored, struct err *e)
{
    const struct report *report = &machine->report;
    bool is_current = machine->state == REPORT_CURRENT, is_behind = false;

    for (size_t i = 0; i < report_inputs_count(report) && !is_behind; i++) {
        struct report_input own = report_input_at(report, i);
        struct rollout_input *input;

        if (!is_current && own.is_live)
            continue;

        enum exit_status status = find_input(r, own.key, &input, e);

        if (status != EXIT_FINE)
            return status;
        if (input->is_unreadable) {
            machine->input = own.key;
            continue;
        }
        if (!is_current && report->inputs_count == 0)
            is_behind = stored < input->index && input->index != UINT64_MAX;
        else
            is_behind = !has_seen(report, own.stamp, stored, input);
        if (is_behind)
            machine->input = own.key;
    }
    if (is_current && machine->input != NULL)
        machine->state = is_behind ? REPORT_BEHIND : REPORT_UNKNOWN;
    return EXIT_FINE;
}

/* Sets `change_index` and `has_later_change`. */
static enum exit_status find_change(struct rollout_states *r, struct rollout_machine *machine,
                                    struct err *e)
{
    for (size_t i = 0; i < report_inputs_count(&machine->report); i++) {
        struct report_input own = report_input_at(&machine->report, i);
        struct rollout_input *input;
        enum exit_status status = find_input(r, own.key, &input, e);

        if (status == EXIT_FINE && !input->has_asked_history)
            status = ask_history(r, own.key, input, e);
        if (status != EXIT_FINE)
            return status;
        if (input->has_later_change && !own.is_live)
            machine->has_later_change = true;
        if (input->change_index != 0 &&
            (machine->change_index == 0 || input->change_index < machine->change_index))
            machine->change_index = input->change_index;
    }
    return EXIT_FINE;
}

static enum exit_status judge_trouble(struct rollout_states *r, struct rollout_machine *machine,
                                      uint64_t stored, struct err *e)
{
    enum exit_status status = compare(r, machine, stored, e);

    return status == EXIT_FINE && r->change != 0 ? find_change(r, machine, e) : status;
}

static enum exit_status judge(struct rollout_states *r, const struct listing_node *node,
                              struct rollout_machine *machine, struct err *e)
{
    const struct report *report = &machine->report;
    struct span name = report_name(node->key, r->directory);

    *machine =
        (struct rollout_machine){.name = memcpy(mem_zalloc(name.len + 1), name.ptr, name.len),
                                 .state = REPORT_FAILED,
                                 .reason = "this is not a report of pull",
                                 .age_s = report_age_s(node->ttl_s)};
    if (!report_parse(node->value, &machine->report))
        return EXIT_FINE;
    machine->state = report->state;
    machine->reason = report->state == REPORT_UNHEALTHY && report->unhealthy.reason[0] != '\0'
                          ? report->unhealthy.reason
                          : report->error;
    if (report_is_foreign(report, r->reports.cluster)) {
        machine->state = REPORT_BEHIND;
        machine->reason = "the report is from another cluster";
    } else if (report->state != REPORT_GONE && report_is_gone(report, node->ttl_s)) {
        machine->state = REPORT_GONE;
        machine->reason = "no heartbeat";
    } else if (report->state == REPORT_CURRENT && report->error[0] != '\0') {
        machine->state = REPORT_FAILED;
    } else if (report->state == REPORT_CURRENT) {
        return compare(r, machine, node->modified, e);
    } else if (report->state == REPORT_FAILED || report->state == REPORT_UNHEALTHY) {
        return judge_trouble(r, machine, node->modified, e);
    }
    return EXIT_FINE;
}

static void forget_machines(struct rollout_states *r)
{
    for (size_t i = 0; i < r->count; i++) {
        mem_free(r->machines[i].name);
        report_fini(&r->machines[i].report);
    }
    mem_free(r->machines);
    r->machines = NULL;
    r->count = 0;
}

enum exit_status rollout_states_read(struct rollout_states *r, struct err *e)
{
    bool needs_members = r->input_numbers == NULL || r->is_unreachable;

    forget_machines(r);
    if (r->input_numbers == NULL)
        r->input_numbers = json_object();
    if (!r->is_unreachable)
        r->contact_ms = clock_mono_ms();
    r->is_unreachable = false;
    r->session->client.limit_ns = 0;
    session_limit_time(r->session);
    r->total_limit_ns = r->session->client.limit_ns;

    enum exit_status status = needs_members ? find_members(r, e) : EXIT_FINE;

    if (status == EXIT_FINE)
        status = fetch(r, r->directory, &r->reports, e);
    r->server_index = r->reports.server_index;
    for (size_t i = 0; i < r->reports.count && status == EXIT_FINE; i++) {
        if (r->reports.nodes[i].dir)
            continue;
        r->machines = mem_grow(r->machines, r->count, sizeof(*r->machines));
        status = judge(r, &r->reports.nodes[i], &r->machines[r->count++], e);
    }
    if (status != EXIT_FINE)
        forget_machines(r);
    return status;
}

void rollout_states_forget_inputs(struct rollout_states *r)
{
    CP_ASSERT(json_object_clear(r->input_numbers) == 0);
    mem_free(r->inputs);
    r->inputs = NULL;
}

size_t rollout_states_count(const struct rollout_states *r, enum report_state state)
{
    size_t count = 0;

    for (size_t i = 0; i < r->count; i++)
        count += r->machines[i].state == state;
    return count;
}

void rollout_states_fini(struct rollout_states *r)
{
    forget_machines(r);
    fetched_tree_fini(&r->reports);
    json_decref(r->input_numbers);
    mem_free(r->inputs);
}
