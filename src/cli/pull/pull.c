/* copse pull: keeps a file or directory equal to a key.
 *
 * A round reads the whole key (source), delivers it (delivery) and says how that went (report).
 * Events only start rounds. They never become content, because they do not show where a
 * transaction ends. */
#include "base/clock.h"
#include "base/mem.h"
#include "base/systemd.h"
#include "cli/common/preview.h"
#include "cli/common/print.h"
#include "cli/common/program.h"
#include "cli/common/when.h"
#include "cli/pull/commands.h"
#include "cli/pull/delivery.h"
#include "cli/pull/render.h"
#include "cli/pull/report.h"
#include "cli/pull/settings.h"
#include "cli/pull/source.h"

#include <inttypes.h>
#include <stdio.h>
#include <sys/param.h>
#include <unistd.h>

#define RETRY_MIN_MS 1000
#define RETRY_MAX_MS 60000

struct pull {
    struct pull_settings settings;
    struct source source;
    struct renderer renderer;
    uint64_t read_index;
    struct delivery delivery;
    struct systemd systemd;
    uint64_t index; /* of the last successful round */
    bool has_shown_index;
    struct buf last_report;
    struct err round_error, report_error, watch_error; /* as last logged */
};

/* Logs `e` unless it is empty or the same as last time. */
static void log_once(const struct pull *p, struct err *last, const struct err *e)
{
    if (e->text[0] != '\0' && strcmp(e->text, last->text) != 0) {
        if (p->settings.prints)
            fprintf(stderr, "Error:  %s\n", e->text);
        else
            fprintf(stderr, "Error:  %s: %s\n", p->settings.dest, e->text);
    }
    *last = *e;
}

/* On a terminal, lines with control characters are quoted. */
static void print_text(const struct buf *text)
{
    struct buf shown = {0};

    if (isatty(STDOUT_FILENO) == 0) {
        print_out(text);
        return;
    }
    for (size_t start = 0, end = 0; start < text->len; start = ++end) {
        while (end < text->len && text->ptr[end] != '\n' && text->ptr[end] != '\t')
            end++;
        preview_text(&shown, span_make(text->ptr + start, end - start));
        if (end < text->len)
            buf_char(&shown, text->ptr[end]);
    }
    print_out(&shown);
    buf_fini(&shown);
}

static enum exit_status read_and_deliver(struct pull *p, struct err *e)
{
    struct destination *destination = &p->delivery.destination;
    struct inputs *inputs;
    struct rendering rendering = {0};
    enum exit_status status = source_read(&p->source, &inputs, e);

    if (status == EXIT_FINE && !p->settings.prints && !destination_is_open(destination)) {
        destination_close(destination);
        if (destination_open(destination, p->settings.dest, e) != 0)
            status = EXIT_ARGUMENTS;
    }
    if (status == EXIT_FINE) {
        p->read_index = inputs->index;
        status = render_run(&p->renderer, inputs, &rendering, e);
    }
    if (status == EXIT_FINE && p->settings.prints)
        print_text(&(struct buf){.ptr = (char *)(uintptr_t)rendering.content->value.ptr,
                                 .len = rendering.content->value.len});
    else if (status == EXIT_FINE)
        status = delivery_run(&p->delivery, rendering.content, inputs->index, e);
    rendering_fini(&rendering);
    inputs_free(inputs);
    return status;
}

static void show_success(struct pull *p)
{
    bool is_news = !p->has_shown_index || p->delivery.has_replaced || p->index != p->read_index;

    p->index = p->read_index;
    if (is_news && !p->settings.prints)
        printf("%s: index %" PRIu64 "\n", p->settings.dest, p->index);
    fflush(stdout);
}

static enum exit_status run_round(struct pull *p)
{
    struct err e = {0}, report_error = {0};
    enum exit_status status = read_and_deliver(p, &e);

    log_once(p, &p->round_error, &e);
    if (status == EXIT_FINE)
        show_success(p);
    p->has_shown_index = status == EXIT_FINE;
    if (p->settings.report == NULL || status == EXIT_CONNECTION)
        return status;

    const struct report report = {p->settings.recipe.keys[0], p->index, e.text};
    int rc = report_store(p->source.session, p->settings.report, &report, &p->last_report,
                          &report_error);

    log_once(p, &p->report_error, &report_error);
    return rc != 0 && status == EXIT_FINE ? EXIT_SERVER : status;
}

CP_NORETURN static void watch(struct pull *p)
{
    uint64_t interval_ms = (uint64_t)p->settings.interval_ms, retry_ms = 0;

    systemd_start(&p->systemd);
    for (;;) {
        uint64_t end_ms = SOURCE_FOREVER;
        struct err e = {0};

        if (run_round(p) == EXIT_FINE) {
            retry_ms = 0;
        } else {
            retry_ms =
                retry_ms == 0 ? MAX(interval_ms, RETRY_MIN_MS) : MIN(2 * retry_ms, RETRY_MAX_MS);
            end_ms = clock_mono_ms() + MAX(interval_ms, retry_ms);
        }
        systemd_tell(&p->systemd, "READY=1\nSTATUS=index %" PRIu64 " %.160s", p->index,
                     p->round_error.text);
        mem_trim();
        if (source_wait(&p->source, interval_ms, end_ms, &e) != 0)
            err_wrap(&e, "cannot watch, so reading again and again");
        if (retry_ms == 0) /* otherwise the round has told the cause */
            log_once(p, &p->watch_error, &e);
    }
}

static enum exit_status start(struct pull *p)
{
    enum exit_status status = session_open(p->source.session, false);

    if (status != EXIT_FINE)
        return status;
    if (!p->settings.prints)
        signal(SIGPIPE, SIG_IGN); /* a closed log must not stop a delivery */
    program_supervise(p->settings.watch);
    if (p->settings.watch)
        watch(p);
    return run_round(p);
}

enum exit_status pull_run(struct session *s, const struct opts *o)
{
    struct pull p = {.delivery.settings = &p.settings.delivery,
                     .renderer.recipe = &p.settings.recipe};
    struct err e;

    if (strcmp(s->output, "simple") != 0)
        return session_refuse("pull has no --output; --format json delivers the keys as JSON");
    if (pull_settings_read(o, &p.settings, &e) != 0)
        return session_refuse(e.text);
    if (!p.settings.prints && destination_open(&p.delivery.destination, p.settings.dest, &e) != 0) {
        log_once(&p, &p.round_error, &e);
        return EXIT_ARGUMENTS;
    }
    p.index = p.delivery.destination.marks.index;
    p.renderer.watches = p.settings.watch;
    source_init(&p.source, s, (const char *const *)p.settings.recipe.keys, p.settings.recipe.count);

    enum exit_status status = when_option(o, "at", &p.source.at);

    if (status == EXIT_FINE)
        status = start(&p);
    if (!p.settings.prints)
        destination_close(&p.delivery.destination);
    source_fini(&p.source);
    buf_fini(&p.last_report);
    renderer_fini(&p.renderer);
    recipe_fini(&p.settings.recipe);
    return status;
}
