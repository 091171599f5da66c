/* copse rollout: shows the states of the machines, and waits until all are current. */
#include "base/json/jsonw.h"
#include "base/num.h"
#include "cli/common/change_stream.h"
#include "cli/common/preview.h"
#include "cli/common/print.h"
#include "cli/rollout/commands.h"
#include "cli/rollout/rollout_states.h"

#include <inttypes.h>
#include <stdio.h>
#include <time.h>
#include <unistd.h>

#define PAUSE_MS  200  /* between reads, while a fleet reports */
#define POLL_MS   2000 /* at most, since a heartbeat wakes no watcher */
#define LINES_MAX 20   /* on a terminal; more machines are summed up */

/* What needs attention comes first. */
static const enum report_state state_order[] = {
    REPORT_FAILED, REPORT_EDITED, REPORT_GONE,    REPORT_BEHIND,
    REPORT_TRYING, REPORT_BAKING, REPORT_CURRENT,
};

/* ---- showing ---- */

static size_t count_state(const struct rollout_states *r, enum report_state state)
{
    size_t count = 0;

    for (size_t i = 0; i < r->count; i++)
        count += r->machines[i].state == state;
    return count;
}

static int64_t last_heartbeat_s(const struct rollout_machine *machine)
{
    return clock_wall_ns(&clock_system) / NS_PER_S - (int64_t)machine->age_s;
}

static void add_json(struct buf *out, const struct rollout_machine *machine)
{
    buf_lit(out, "{\"name\":");
    jsonw_str(out, machine->name);
    buf_printf(out, ",\"index\":%" PRIu64 ",\"state\":\"%s\",\"error\":", machine->report.index,
               report_state_name(machine->state));
    jsonw_str(out, span_of(machine->reason));
    if (machine->state == REPORT_GONE) {
        buf_lit(out, ",\"since\":");
        jsonw_time(out, last_heartbeat_s(machine) * NS_PER_S);
    }
    buf_lit(out, "}\n");
}

static void add_line(struct buf *out, const struct rollout_machine *machine)
{
    time_t since = (time_t)last_heartbeat_s(machine);
    struct tm local;
    char text[32];

    preview_text(out, machine->name);
    buf_printf(out, " %" PRIu64 " %s", machine->report.index, report_state_name(machine->state));
    if (machine->state == REPORT_GONE && localtime_r(&since, &local) != NULL &&
        strftime(text, sizeof(text), "%F %T", &local) > 0)
        buf_printf(out, " since %s", text);
    if (machine->reason[0] != '\0')
        buf_lit(out, ": ");
    preview_text(out, span_of(machine->reason));
    buf_char(out, '\n');
}

/* "200 machines: 1 failed, 19 behind, 180 current" */
static void add_counts(struct buf *out, const struct rollout_states *r)
{
    char separator = ':';

    buf_printf(out, "%zu machine%s", r->count, r->count == 1 ? "" : "s");
    for (size_t i = 0; i < CP_COUNT(state_order); i++) {
        size_t count = count_state(r, state_order[i]);

        if (count > 0) {
            buf_printf(out, "%c %zu %s", separator, count, report_state_name(state_order[i]));
            separator = ',';
        }
    }
}

static void add_summary(struct buf *out, const struct rollout_states *r)
{
    size_t found = 0;

    for (size_t at = 0; state_order[at] != REPORT_CURRENT; at++) {
        for (size_t i = 0; i < r->count; i++) {
            if (r->machines[i].state == state_order[at] && found++ < LINES_MAX)
                add_line(out, &r->machines[i]);
        }
    }
    if (found > LINES_MAX)
        buf_printf(out, "and %zu more; add `| less` to see all\n", found - LINES_MAX);
    add_counts(out, r);
    buf_char(out, '\n');
}

static void show_machines(const struct rollout_states *r)
{
    bool as_json = session_wants_json(r->session);
    struct buf out = {0};

    if (!as_json && r->count > LINES_MAX && isatty(STDOUT_FILENO)) {
        add_summary(&out, r);
    } else {
        for (size_t i = 0; i < r->count; i++)
            (as_json ? add_json : add_line)(&out, &r->machines[i]);
    }
    print_out(&out);
    buf_fini(&out);
}

/* Replaces the last line of the terminal, and cuts off what does not fit. */
static void show_progress(const struct rollout_states *r)
{
    struct buf line = {0};

    if (r->is_unreachable)
        buf_lit(&line, "the servers");
    else if (r->count == 0)
        buf_lit(&line, "the first report");
    else
        add_counts(&line, r);
    fprintf(stderr, "\r\033[K\033[?7lwaiting for %s\033[?7h", buf_cstr(&line));
    buf_fini(&line);
}

/* ---- waiting ---- */

/* Returns when a report has changed since the last read, or at `end_ms`. */
static void wait_for_report(struct rollout_states *r, uint64_t end_ms)
{
    struct session *s = r->session;
    struct change_stream stream = {.hidden = true, .deadline_ns = end_ms * NS_PER_MS};
    struct change_line line = {.kind = LINE_SYNC};
    struct buf key = {0}, since = {0};
    struct fail f = {0};

    buf_span(&key, r->directory);
    buf_char(&key, '/');
    buf_u64(&since, r->server_index);
    s->client.limit_ns = stream.deadline_ns;

    int rc = change_stream_open(s, &stream, buf_cstr(&key), true, buf_cstr(&since), &f);

    while (rc == 0 && stream.open && line.kind == LINE_SYNC) {
        rc = change_stream_next(s, &stream, &line, &f);
        if (rc == 0)
            event_reply_fini(&line.event);
    }
    change_stream_close(s, &stream);
    fail_fini(&f);
    buf_fini(&key);
    buf_fini(&since);
}

/* Whether waiting is in vain. */
static bool has_failed(const struct rollout_states *r, bool fails_fast)
{
    for (size_t i = 0; i < r->count; i++) {
        if (r->machines[i].failure == ROLLOUT_REFUSED ||
            (fails_fast && r->machines[i].failure == ROLLOUT_FAILED_NOW))
            return true;
    }
    return false;
}

static enum exit_status look(struct rollout_states *r, struct err *e)
{
    enum exit_status status = rollout_states_read(r, e);

    if (status != EXIT_FINE)
        return status;
    if (r->count == 0)
        err_set(e, ERR_USAGE, "there are no reports in %.*s; pull writes them with --report",
                (int)r->directory.len, r->directory.ptr);
    return r->count > 0 && count_state(r, REPORT_CURRENT) == r->count ? EXIT_FINE : EXIT_UNHEALTHY;
}

static enum exit_status wait_until_current(struct rollout_states *r, bool fails_fast, struct err *e)
{
    bool shows_progress = isatty(STDERR_FILENO);
    enum exit_status status;

    for (;;) {
        status = look(r, e);
        if ((status != EXIT_UNHEALTHY && !r->is_unreachable) || has_failed(r, fails_fast) ||
            clock_mono_ms() >= r->end_ms)
            break;
        if (shows_progress)
            show_progress(r);
        clock_sleep_ms(num_min(PAUSE_MS, num_excess(r->end_ms, clock_mono_ms())));
        if (!r->is_unreachable)
            wait_for_report(r, num_min(clock_mono_ms() + POLL_MS, r->end_ms));
        else if (clock_mono_ms() >= r->end_ms)
            break;
    }
    if (shows_progress)
        fputs("\r\033[K", stderr);
    return status;
}

static enum exit_status rollout_run(struct session *s, const struct opts *o)
{
    uint64_t wait_ms = (uint64_t)opts_ms(o, "wait");
    struct buf directory = {0};
    struct err e;

    if (o->args_count > 1 || (o->args_count == 1 && o->args[0][0] == '\0'))
        return session_refuse("give one directory of reports: copse rollout [--wait 60] [/status]");
    if (opts_flag(o, "fail-fast") && !opts_get(o, "wait")->set)
        return session_refuse("--fail-fast needs --wait");

    enum exit_status status = session_check_output(s);

    if (status == EXIT_FINE)
        status = session_open(s, false);
    if (status != EXIT_FINE)
        return status;
    fetch_tree_clean_key(o->args_count > 0 ? o->args[0] : REPORT_DIRECTORY, &directory);

    struct rollout_states r = {.session = s,
                               .directory = buf_as_span(&directory),
                               .end_ms = wait_ms > 0 ? clock_mono_ms() + wait_ms : 0};

    status = wait_ms > 0 ? wait_until_current(&r, opts_flag(o, "fail-fast"), &e) : look(&r, &e);
    if (r.count > 0)
        show_machines(&r);
    else
        session_fail_text(e.text, status);
    rollout_states_fini(&r);
    buf_fini(&directory);
    return status;
}

static const struct opt_def rollout_options[] = {
    {"wait", NULL, OPT_TIME, "time",
     "wait this long for all machines to be current, unless a health check refuses the change",
     NULL},
    {"fail-fast", NULL, OPT_BOOL, NULL, "end --wait at any failure on the newest change", NULL},
};

const struct ctl_command rollout_commands[] = {
    {.name = "rollout",
     .text = "show which machines have pulled the latest change",
     .arguments = "[<directory>]",
     .description =
         "Reads the reports of pull --report at every depth of <directory>, or of " REPORT_DIRECTORY
         ".\n"
         "   A machine is current, baking, trying, behind, failed, edited or gone.\n"
         "   Exits with 5 unless all are current.",
     DEFS(rollout_options),
     .takes = 1,
     .run = rollout_run},
    {0},
};
