/* copse history: lists the changes of a key, or changes the rule that keeps them. */
#include "base/clock.h"
#include "base/num.h"
#include "base/rfc3339.h"
#include "cli/common/fence.h"
#include "cli/common/line_diff.h"
#include "cli/common/preview.h"
#include "cli/common/print.h"
#include "cli/common/when.h"
#include "cli/history/commands.h"
#include "cli/history/request.h"

#include <inttypes.h>
#include <stdio.h>
#include <time.h>

#define PAGE_CHANGES 1000

/* Fills in the request for --keep, --compact or --off. Returns what is wrong, or NULL. */
static const char *read_options(const struct opts *o, struct key_request *r)
{
    bool keeps = opts_get(o, "keep")->set, compacts = opts_get(o, "compact")->set;
    bool lists = opts_get(o, "limit")->set || opts_flag(o, "diff"), off = opts_flag(o, "off");
    bool has_size = opts_get(o, "max-bytes")->set;
    int64_t age_ns = 0;
    uint64_t bytes = 0;

    if (keeps + compacts + off + lists > 1)
        return "give only one of --keep, --compact, --off, and the options of the list";
    if (has_size && (!keeps || !num_size(span_of(opts_text(o, "max-bytes")), &bytes)))
        return "--max-bytes takes a size such as 64M, and needs --keep";
    if (keeps && (!when_age(opts_text(o, "keep"), &age_ns) || age_ns % (int64_t)NS_PER_S != 0))
        return "--keep takes an age in whole seconds or more, such as 90d or 12h";
    if (opts_int(o, "limit") < 1 || (compacts && opts_int(o, "compact") < 1))
        return "--limit and --compact take a number above 0";
    r->method = keeps ? "PUT" : compacts || off ? "DELETE" : NULL;
    if (r->method != NULL && fence_is_set())
        return "a history rule cannot depend on COPSE_FENCE: unset it";
    if (keeps)
        pair_number(&r->query, "age", (uint64_t)age_ns / NS_PER_S);
    if (has_size)
        pair_number(&r->query, "bytes", bytes);
    if (compacts)
        pair_number(&r->query, "before", (uint64_t)opts_int(o, "compact"));
    return NULL;
}

static void add_rule(struct buf *out, const struct opts *o, const json_t *rule)
{
    preview_text(out, span_of(o->args[0]));
    if (opts_flag(o, "off")) {
        buf_lit(out, " keeps no history");
    } else if (opts_get(o, "compact")->set) {
        buf_printf(out, " has its history from index %" PRIu64, node_number(rule, "oldest"));
    } else {
        buf_lit(out, " keeps its history for ");
        preview_seconds(out, node_number(rule, "age"));
        buf_lit(out, ", up to ");
        preview_bytes(out, node_number(rule, "bytes"));
    }
    buf_char(out, '\n');
}

static json_t *fetch_changes(struct session *s, const char *key, uint64_t limit, struct fail *f)
{
    json_t *changes = json_array(), *page = NULL;
    size_t count = 0;

    do {
        struct key_request r = {.method = "GET", .key = key};

        buf_lit(&r.query, "hidden&quorum=true");
        pair_number(&r.query, "limit", num_min(limit - count, PAGE_CHANGES));
        if (count > 0) {
            const json_t *last = json_object_get(json_array_get(changes, count - 1), "node");

            pair_number(&r.query, "before", node_number(last, "modifiedIndex"));
        }
        json_decref(page);
        page = history_ask(s, &r, f);
        json_array_extend(changes, json_object_get(page, "changes"));
        if (json_array_size(changes) == count)
            break;
        count = json_array_size(changes);
    } while (count < limit && json_is_true(json_object_get(page, "more")));

    if (page != NULL && json_array_size(json_object_get(page, "rules")) == 0) {
        buf_printf(&f->text, "%s keeps no history. Begin one with: %s history --keep 30d DIRECTORY",
                   key, s->program);
        json_decref(page);
        page = NULL;
    }
    json_object_set_new(page, "changes", changes);
    return page;
}

static void add_local_time(struct buf *out, struct span text)
{
    int64_t wall_ns;
    struct tm tm;
    char shown[32];

    if (rfc3339_read(text, &wall_ns) &&
        localtime_r(&(time_t){wall_ns / (int64_t)NS_PER_S}, &tm) != NULL)
        buf_add(out, shown, strftime(shown, sizeof(shown), "%F %T", &tm));
}

static size_t widest(const json_t *changes, const char *field)
{
    size_t width = 0;

    for (size_t i = 0; i < json_array_size(changes); i++)
        width = num_max(width, node_text(json_array_get(changes, i), field).len);
    return width;
}

static void add_column(struct buf *out, struct span text, size_t width)
{
    preview_text(out, text);
    if (width > 0)
        buf_printf(out, "%*s", (int)(width - text.len + 2), "");
}

static void add_changes(struct buf *out, const json_t *changes, bool with_diff)
{
    size_t user_width = widest(changes, "user"), action_width = widest(changes, "action");
    int index_width = 0;

    for (size_t i = 0; i < json_array_size(changes); i++) {
        const json_t *change = json_array_get(changes, i);
        const json_t *node = json_object_get(change, "node"),
                     *previous = json_object_get(change, "prevNode");
        struct span before = node_text(previous, "value"), after = node_text(node, "value");
        uint64_t index = node_number(node, "modifiedIndex");

        if (i == 0)
            index_width = snprintf(NULL, 0, "%" PRIu64, index);
        buf_printf(out, "%*" PRIu64 "  ", index_width, index);
        add_local_time(out, node_text(change, "time"));
        buf_lit(out, "  ");
        add_column(out, node_text(change, "user"), user_width);
        add_column(out, node_text(change, "action"), action_width);
        history_describe(out, change);
        if (with_diff && num_max(before.len, after.len) > PREVIEW_VALUE_BYTES &&
            !node_is_binary(previous) && !node_is_binary(node))
            line_diff(out, before, after);
    }
}

static void show(const struct session *s, const struct opts *o, const json_t *response)
{
    const json_t *changes = json_object_get(response, "changes");
    const char *warning = json_text(json_object_get(response, "warning"));
    struct buf out = {0};

    if (session_wants_json(s))
        print_json(response);
    else if (changes != NULL)
        add_changes(&out, changes, opts_flag(o, "diff"));
    else
        add_rule(&out, o, json_object_get(response, "rule"));
    print_out(&out);
    buf_fini(&out);
    if (warning[0] != '\0')
        fprintf(stderr, "Warning: %s\n", warning);
    if (json_is_true(json_object_get(response, "more")) && !opts_get(o, "limit")->set)
        fprintf(stderr, "There are older changes; --limit shows more.\n");
}

enum exit_status history_run(struct session *s, const struct opts *o)
{
    struct key_request r = {0};
    struct fail f = {0};
    const char *wrong = read_options(o, &r);
    enum exit_status status =
        wrong != NULL ? session_fail_text(wrong, EXIT_ARGUMENTS) : history_begin(s, o);

    if (status != EXIT_FINE) {
        key_request_fini(&r);
        return status;
    }
    r.key = o->args[0];

    json_t *response = r.method != NULL
                           ? history_ask(s, &r, &f)
                           : fetch_changes(s, r.key, (uint64_t)opts_int(o, "limit"), &f);

    if (response != NULL)
        show(s, o, response);
    else
        status = session_fail(&f, EXIT_SERVER);
    json_decref(response);
    fail_fini(&f);
    return status;
}
