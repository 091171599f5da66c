/* copse rollout: compares the reports of pull with the keys that they are about. */
#include "base/clock.h"
#include "base/json/jsonw.h"
#include "cli/common/preview.h"
#include "cli/common/print.h"
#include "cli/common/report.h"
#include "cli/pull/commands.h"
#include "cli/pull/source.h"

#include <inttypes.h>

#define PAUSE_MS 200 /* between reads, while a fleet reports */

struct rollout {
    struct source reports;
    struct inputs *read; /* the reports */
    json_t *targets;     /* for each key, its index when a report first named it */
    bool as_json;
    struct buf lines;
};

static enum exit_status find_target(struct rollout *r, const char *key, uint64_t *index,
                                    struct err *e)
{
    struct source source;
    struct inputs *inputs;
    struct err why;

    *index = node_number(r->targets, key);
    if (json_object_get(r->targets, key) != NULL)
        return EXIT_FINE;
    source_init(&source, r->reports.session, &key, 1);
    source.knows_members = true;

    enum exit_status status = source_read(&source, &inputs, &why);

    *index = inputs != NULL ? inputs->index : 0;
    inputs_free(inputs);
    if (source.is_missing) { /* only a machine that sees it come back is current */
        *index = source.server_index + 1;
        status = EXIT_FINE;
    }
    if (status == EXIT_FINE)
        CP_ASSERT(json_object_set_new(r->targets, key, json_integer((json_int_t)*index)) == 0);
    else
        content_refuse(span_of(key), why.text, e);
    r->reports.is_unreachable = source.is_unreachable;
    source_fini(&source);
    return status;
}

static void add_line(struct rollout *r, struct span name, const struct report *report,
                     const char *state)
{
    struct buf *out = &r->lines;

    if (r->as_json) {
        buf_lit(out, "{\"name\":");
        jsonw_str(out, name);
        buf_printf(out, ",\"index\":%" PRIu64 ",\"state\":\"%s\",\"error\":", report->index, state);
        jsonw_str(out, span_of(report->error));
        buf_char(out, '}');
    } else {
        preview_text(out, name);
        buf_printf(out, " %" PRIu64 " %s%s", report->index, state,
                   report->error[0] != '\0' ? ": " : "");
        preview_text(out, span_of(report->error));
    }
    buf_char(out, '\n');
}

/* Adds the line of one report. Returns EXIT_UNHEALTHY unless it is current. */
static enum exit_status judge(struct rollout *r, const struct content *node, struct err *e)
{
    const struct content *top = r->read->items[0].content;
    struct span name = node == top ? content_name(node) : content_path(top, node);
    struct report report;
    uint64_t target;

    if (!report_parse(node->value, &report)) {
        add_line(r, name, &(struct report){.error = "this is not a report of pull"}, "failed");
        return EXIT_UNHEALTHY;
    }

    enum exit_status status = find_target(r, report.key, &target, e);

    if (report.error[0] != '\0') {
        add_line(r, name, &report, "failed");
        status = EXIT_UNHEALTHY;
    } else if (status == EXIT_FINE) {
        add_line(r, name, &report, report.index >= target ? "current" : "behind");
        status = report.index >= target ? EXIT_FINE : EXIT_UNHEALTHY;
    }
    report_fini(&report);
    return status;
}

static enum exit_status judge_all(struct rollout *r, struct err *e)
{
    inputs_free(r->read);

    enum exit_status status = source_read(&r->reports, &r->read, e);
    const struct content *top = r->read != NULL ? r->read->items[0].content : NULL;

    buf_clear(&r->lines);
    if (status != EXIT_FINE && !r->reports.is_missing)
        return status;
    for (size_t i = 0; top != NULL && i < top->count; i++) {
        enum exit_status one = top[i].is_dir ? EXIT_FINE : judge(r, &top[i], e);

        if (one == EXIT_UNHEALTHY) {
            status = one;
        } else if (one != EXIT_FINE) {
            buf_clear(&r->lines);
            return one;
        }
    }
    if (r->lines.len > 0)
        return status;
    err_set(e, ERR_USAGE, "there are no reports in %s; pull writes them with --report",
            buf_cstr(&r->reports.key));
    return EXIT_UNHEALTHY;
}

static enum exit_status wait_until_current(struct rollout *r, uint64_t end_ms, struct err *e)
{
    for (;;) {
        enum exit_status status = judge_all(r, e);

        if ((status != EXIT_UNHEALTHY && !r->reports.is_unreachable) || clock_mono_ms() >= end_ms)
            return status;
        (void)source_wait(&r->reports, PAUSE_MS, end_ms, e); /* without a watch, it only pauses */
    }
}

static enum exit_status rollout_run(struct session *s, const struct opts *o)
{
    struct rollout r = {.as_json = session_wants_json(s)};
    int64_t wait_ms = opts_ms(o, "wait");
    struct err e;

    if (o->args_count != 1 || o->args[0][0] == '\0')
        return session_refuse("give the directory of the reports: copse rollout [--wait S] DIR");

    enum exit_status status = session_check_output(s);

    if (status == EXIT_FINE)
        status = session_open(s, false);
    if (status != EXIT_FINE)
        return status;
    source_init(&r.reports, s, o->args, 1);
    r.targets = json_object();
    status = wait_until_current(&r, clock_mono_ms() + (uint64_t)wait_ms, &e);
    if (r.lines.len > 0)
        print_out(&r.lines);
    else
        session_fail_text(e.text, status);
    inputs_free(r.read);
    json_decref(r.targets);
    buf_fini(&r.lines);
    source_fini(&r.reports);
    return status;
}

static const struct opt_def rollout_options[] = {
    {"wait", NULL, OPT_TIME, "time", "wait this long for all machines to be current", NULL},
};

const struct ctl_command rollout_commands[] = {
    {.name = "rollout",
     .text = "show which machines have pulled the latest change",
     .arguments = "<directory>",
     .description = "Reads the reports of pull --report. Exits with 5 unless all are current.",
     DEFS(rollout_options),
     .takes = 1,
     .run = rollout_run},
    {0},
};
