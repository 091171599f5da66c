/* Takes content to its destination: see delivery.h. */
#include "cli/pull/delivery.h"

#include "base/clock.h"
#include "cli/common/preview.h"
#include "cli/common/print.h"
#include "cli/common/program.h"
#include "cli/pull/nested_json.h"
#include "cli/pull/shell.h"
#include "cli/pull/variables.h"

#include <ctype.h>
#include <unistd.h>

#define REFUSED_WAIT_MS UINT64_C(600000)

static enum exit_status run(const struct delivery *d, struct shell_command command, struct err *e)
{
    command.timeout_ms = d->settings->command_timeout_ms;
    return shell_run(&command, e) == 0 ? EXIT_FINE : EXIT_COMMAND;
}

/* ---- one text ---- */

static int format(const struct pull_settings *s, const struct content *content, struct buf *text,
                  struct err *e)
{
    struct variables variables;

    if (s->format == PULL_JSON)
        return nested_json_write(content, text, e);

    int rc = variables_from(content, s->upcase, &variables, e);

    if (rc == 0)
        variables_write(&variables, text);
    variables_fini(&variables);
    return rc;
}

static bool is_blank(const struct buf *text)
{
    for (size_t i = 0; i < text->len; i++) {
        if (!isspace((unsigned char)text->ptr[i]))
            return false;
    }
    return true;
}

/* Replaces `text` with what the command makes of it. */
static enum exit_status render(const struct delivery *d, struct buf *text, struct err *e)
{
    struct buf output = {0};
    const struct shell_command command = {.purpose = "render",
                                          .text = d->settings->render,
                                          .input = buf_as_span(text),
                                          .output = &output};
    enum exit_status status = run(d, command, e);

    buf_fini(text);
    *text = output;
    if (status != EXIT_FINE || d->settings->allow_empty || !is_blank(text))
        return status;
    err_set(e, ERR_USAGE, "render printed nothing; use --allow-empty if that is intended");
    return EXIT_ARGUMENTS;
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

/* ---- the destination ---- */

static enum exit_status check_and_replace(struct delivery *d, const struct files *files,
                                          struct err *e)
{
    const struct shell_command check = {
        .purpose = "check", .text = d->settings->check, .path = d->destination.staged_path.ptr};
    bool checks_in_place = check.text != NULL && strstr(check.text, "{}") == NULL;

    if (check.text != NULL && !checks_in_place && run(d, check, e) != EXIT_FINE)
        return EXIT_COMMAND;
    if (destination_replace(&d->destination, files, checks_in_place, e) != 0)
        return EXIT_ARGUMENTS;
    if (checks_in_place && run(d, check, e) != EXIT_FINE) {
        d->refused_hash = content_hash(files->content);
        d->refused_until_ms = clock_mono_ms() + REFUSED_WAIT_MS;
        d->refusal = *e;
        return EXIT_COMMAND;
    }
    d->has_replaced = true;
    d->refused_until_ms = 0;
    return EXIT_FINE;
}

/* A signal ends us only after unchecked content is taken back. */
static enum exit_status update(struct delivery *d, const struct content *content, struct err *e)
{
    struct files files = {.content = content, .access = &d->settings->access};
    enum exit_status status = EXIT_FINE;
    sigset_t fatal, before;

    program_fatal_signals(&fatal);
    sigprocmask(SIG_BLOCK, &fatal, &before);
    if (destination_stage(&d->destination, &files, e) != 0)
        status = EXIT_ARGUMENTS;
    else if (files.differ)
        status = check_and_replace(d, &files, e);
    if (status == EXIT_FINE && destination_accept(&d->destination, &files, e) != 0)
        status = EXIT_ARGUMENTS;
    if (destination_finish(&d->destination, e) != 0)
        status = EXIT_ARGUMENTS;
    sigprocmask(SIG_SETMASK, &before, NULL);
    files_fini(&files);
    return status;
}

static enum exit_status install(struct delivery *d, const struct content *content, uint64_t index,
                                struct err *e)
{
    const struct shell_command reload = {.purpose = "reload", .text = d->settings->reload};

    if (!content->is_dir && d->settings->dest[strlen(d->settings->dest) - 1] == '/') {
        err_set(e, ERR_USAGE, "names a directory, but the content is one file; add its name");
        return EXIT_ARGUMENTS;
    }
    if (clock_mono_ms() < d->refused_until_ms && content_hash(content) == d->refused_hash) {
        *e = d->refusal;
        return EXIT_COMMAND;
    }

    enum exit_status status = update(d, content, e);
    struct destination_marks done = {.index = index, .reload_due = d->destination.marks.reload_due};

    if (status == EXIT_FINE && done.reload_due && reload.text != NULL) {
        status = run(d, reload, e);
        done.reload_due = false;
    }
    if (status == EXIT_FINE && destination_mark(&d->destination, done, e) != 0)
        status = EXIT_ARGUMENTS;
    return status;
}

enum exit_status delivery_run(struct delivery *d, const struct content *content, uint64_t index,
                              struct err *e)
{
    const struct pull_settings *s = d->settings;
    struct buf text = {0};

    d->has_replaced = false;
    if (!s->allow_empty && content_require_values(content, e) != 0)
        return EXIT_ARGUMENTS;
    if (s->format == PULL_FILES)
        return install(d, content, index, e);

    enum exit_status status = format(s, content, &text, e) == 0 ? EXIT_FINE : EXIT_ARGUMENTS;

    if (status == EXIT_FINE && s->render != NULL)
        status = render(d, &text, e);

    const struct content file = {.key = content->key, .value = buf_as_span(&text), .count = 1};

    if (status == EXIT_FINE && s->prints)
        print_text(&text);
    else if (status == EXIT_FINE)
        status = install(d, &file, index, e);
    buf_fini(&text);
    return status;
}
