/* Runs jq or the command of --render for one template, and explains why a program has failed. */
#include "base/mem.h"
#include "deliver/templates/doubts.h"
#include "deliver/templates/jq.h"
#include "deliver/templates/jq_probe.h"
#include "deliver/templates/template_priv.h"

#include <ctype.h>
#include <errno.h>

#define INCLUDE_HINT                                                                               \
    "; a single template cannot include its neighbours; for that, give a directory of templates "  \
    "to "
#define WITHHELD_HINT "; to include a closed or encrypted file, begin its name with _"
#define HIDDEN_HINT   "; its messages could show a secret, so they appear only at a terminal"

bool template_is_blank(struct span text)
{
    for (size_t i = 0; i < text.len; i++) {
        if (!isspace((unsigned char)text.ptr[i]))
            return false;
    }
    return true;
}

struct shell_command template_prepare_command(struct template_job *job, const char *purpose,
                                              bool is_quiet)
{
    const struct recipe *recipe = job->in->recipe;

    return (struct shell_command){
        .purpose = purpose,
        .directory = job->directory,
        .timeout_ms = recipe->command_timeout_ms,
        .last_line = recipe->reports_output && !is_quiet ? &job->last_line : NULL,
        .is_quiet = is_quiet,
    };
}

const char *template_include_hint(const struct template_job *job)
{
    if (job->top->kind == DOCUMENT_MAP)
        return job->withholds_files ? WITHHELD_HINT : "";
    return job->in->recipe->local_template != NULL ? INCLUDE_HINT "--local-template"
                                                   : INCLUDE_HINT "--template";
}

enum exit_status template_explain_failure(struct template_job *job, bool was_quiet, struct err *e)
{
    if (was_quiet) {
        err_add(e, HIDDEN_HINT);
    } else if (job->last_line.len > 0) {
        err_add(e, ": ");
        err_add(e, buf_cstr(&job->last_line));
    } else {
        err_add(e, RECIPE_OUTPUT_HINT);
    }
    return EXIT_COMMAND;
}

enum exit_status template_check_output(const struct template_job *job, const char *purpose,
                                       struct span output, struct err *e)
{
    if (job->in->recipe->allow_empty || !template_is_blank(output))
        return EXIT_FINE;
    err_set(e, ERR_USAGE,
            "%s printed nothing; use --allow-empty with pull, run or render if that is intended",
            purpose);
    return EXIT_ARGUMENTS;
}

enum exit_status template_check_jq_output(struct span output, struct err *e)
{
    if (!span_eq(output, SPAN("null\n")) && !span_eq(output, SPAN("null")))
        return EXIT_FINE;
    err_set(e, ERR_USAGE, "jq printed only null; is a name misspelt, or its value missing?");
    return EXIT_ARGUMENTS;
}

/* `command` has just rendered the template. */
static enum exit_status probe_jq(struct template_job *job, struct shell_command command,
                                 struct span template, struct err *e)
{
    SCOPED(buf) code = {0};

    if (job->copies == NULL) {
        job->copies = mem_printf("%s.copies", job->directory);
        if (template_write_scratch(job, job->copies, e) != 0)
            return EXIT_ARGUMENTS;
    }
    buf_span(&code, template);
    if (jq_directives_bytes(template) > 0)
        buf_span(&code, buf_as_span(&job->modules));
    command.directory = job->copies;
    command.last_line = NULL;

    const struct jq_probe probe = {.command = command,
                                   .code = buf_as_span(&code),
                                   .json = job->in->json,
                                   .output = buf_as_span(command.output),
                                   .values = job->in->values->nodes,
                                   .is_code_secret = job->has_secret_template};

    return jq_probe_run(&probe, e) == 0 ? EXIT_FINE : EXIT_COMMAND;
}

enum exit_status template_run_program(struct template_job *job, struct span template,
                                      struct buf *output, struct err *e)
{
    const char *render = job->in->recipe->render;
    const char *const words[] = {"jq", "-r", "-f", buf_cstr(&job->path), NULL};
    const char *const words_with_mark[] = {"jq", "--arg", "file",        job->mark,
                                           "-r", "-f",    job->path.ptr, NULL};

    if (!job->has_warned_of_values)
        doubts_of_numbers(job->in->values);
    job->has_warned_of_values = true;
    buf_clear(&job->variable);
    buf_printf(&job->variable, "COPSE_TEMPLATE=%s", buf_cstr(&job->path));

    const char *const variables[] = {buf_cstr(&job->variable), job->in->recipe->host.ptr, NULL};
    struct shell_command command = template_prepare_command(
        job, render != NULL ? "render" : "jq", job->hides_values || job->hides_templates);

    command.text = render;
    command.words = jq_gets_file(template) ? words_with_mark : words;
    command.variables = job->path.len > 0 ? variables : variables + 1;
    command.input = job->in->json;
    command.output = output;

    int rc = shell_run(&command, e);

    /* Without input, jq prints only what is wrong with the template itself. */
    if (rc == ERR_USAGE && job->hides_values && !job->hides_templates) {
        struct shell_command compile = template_prepare_command(job, command.purpose, false);

        compile.words = command.words;
        compile.output = output;
        command.is_quiet = shell_run(&compile, &(struct err){0}) == 0;
    }
    if (rc == -ENOENT && render == NULL) {
        err_set(e, rc, "the program jq is missing; install the package jq");
        return EXIT_COMMAND;
    }
    if (rc == ERR_USAGE && render == NULL && jq_misses_file(template))
        err_add(e, "; copse does not define $file for a template that contains $ARGS, even in a "
                   "comment or string");
    if (rc != 0) {
        enum exit_status failure = template_explain_failure(job, command.is_quiet, e);

        if (rc == ERR_USAGE && render == NULL && jq_directives_bytes(template) > 0)
            err_add(e, template_include_hint(job));
        return failure;
    }

    struct span text = buf_as_span(output);
    enum exit_status status = template_check_output(job, command.purpose, text, e);

    if (status != EXIT_FINE || (render != NULL && strstr(render, "jq ") == NULL))
        return status;
    status = template_check_jq_output(text, e);
    return status == EXIT_FINE && render == NULL ? probe_jq(job, command, template, e) : status;
}
