/* Takes content to its destination: see delivery.h. */
#include "cli/pull/delivery.h"

#include "base/clock.h"
#include "cli/common/program.h"
#include "cli/pull/shell.h"

#define REFUSED_WAIT_MS UINT64_C(600000)

static enum exit_status run(const struct delivery *d, struct shell_command command, struct err *e)
{
    command.timeout_ms = d->settings->command_timeout_ms;
    return shell_run(&command, e) == 0 ? EXIT_FINE : EXIT_COMMAND;
}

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

enum exit_status delivery_run(struct delivery *d, const struct content *content, uint64_t index,
                              struct err *e)
{
    const struct shell_command reload = {.purpose = "reload", .text = d->settings->reload};

    d->has_replaced = false;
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
