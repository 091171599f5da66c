#include "cli/render/template.h"

#include "base/mem.h"
#include "cli/files/files.h"
#include "cli/inputs/content.h"
#include "cli/program/program.h"
#include "cli/program/shell.h"

#include <ctype.h>
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#define SUFFIX_BYTES 3

static const struct engine {
    const char *suffix, *package;
    const char *words[3]; /* the file follows them */
} engines[] = {
    {".j2", "j2cli", {"j2", "-f", "json"}},
    {".jq", "jq", {"jq", "-r", "-f"}},
};

struct job {
    const struct recipe *recipe;
    const struct document_node *top;
    struct span json;
    struct buf directory; /* of the templates */
    struct buf path;      /* of the node at hand, from there: "./a/b" */
    struct document *out;
    struct err *e;
};

/* NULL for what is copied. */
static const struct engine *find_engine(const struct document_node *node)
{
    if (node->kind == DOCUMENT_MAP || node->name.len <= SUFFIX_BYTES)
        return NULL;
    for (const struct engine *engine = engines; engine < engines + CP_COUNT(engines); engine++) {
        if (span_eq(span_from(node->name, node->name.len - SUFFIX_BYTES), span_of(engine->suffix)))
            return engine;
    }
    return NULL;
}

bool template_has_suffix(struct span name)
{
    return find_engine(&(struct document_node){.name = name}) != NULL;
}

static bool is_for_inclusion(const struct document_node *node)
{
    return span_starts(node->name, SPAN("_"));
}

static void enter(struct job *job, const struct document_node *node)
{
    buf_char(&job->path, '/');
    buf_span(&job->path, node->name);
}

/* ---- the directory of the templates ---- */

/* Leaves out the secrets that are only copied. */
static bool add_needed(struct document *out, const struct document_node *node, bool is_needed)
{
    is_needed = is_needed || is_for_inclusion(node) || find_engine(node) != NULL;
    if (node->kind != DOCUMENT_MAP)
        return (node->place.is_secret && !is_needed) || document_add(out, *node);
    if (!document_add(out, *node))
        return false;
    DOCUMENT_EACH (child, node) {
        if (!add_needed(out, child, is_needed))
            return false;
    }
    document_close(out);
    return true;
}

/* Makes the directory `name` in `dir`. */
static int write_templates(const struct job *job, int dir, const char *name)
{
    const struct document_node *top = job->top;
    struct document needed = {.has_no_limits = true};
    struct text_store keys = {0};

    CP_ASSERT(document_add(&needed, (struct document_node){.kind = DOCUMENT_MAP}));
    if (top->kind != DOCUMENT_MAP)
        CP_ASSERT(add_needed(&needed, top, true));
    DOCUMENT_EACH (child, top)
        CP_ASSERT(add_needed(&needed, child, false));
    document_close(&needed);

    struct content *content = content_from_document(needed.nodes, top->place.origin, &keys);
    struct files files = {
        .content = content, .access = &(struct files_access){0}, .is_scratch = true};
    int rc = files_compare(&files, dir, name, job->e);

    if (rc == 0)
        rc = files_write(&files, dir, name, job->e);
    files_fini(&files);
    mem_free(content);
    text_store_fini(&keys);
    document_fini(&needed);
    return rc;
}

/* ---- rendering ---- */

static bool is_blank(const struct buf *text)
{
    for (size_t i = 0; i < text->len; i++) {
        if (!isspace((unsigned char)text->ptr[i]))
            return false;
    }
    return true;
}

static enum exit_status run(const struct recipe *recipe, struct shell_command command,
                            struct err *e)
{
    struct buf last_line = {0};

    command.timeout_ms = recipe->command_timeout_ms;
    command.last_line = recipe->reports_output ? &last_line : NULL;

    int rc = shell_run(&command, e);

    if (rc != 0 && last_line.len > 0) {
        err_add(e, ": ");
        err_add(e, buf_cstr(&last_line));
    }
    buf_fini(&last_line);
    if (rc != 0)
        return EXIT_COMMAND;
    if (recipe->allow_empty || !is_blank(command.output))
        return EXIT_FINE;
    err_set(e, ERR_USAGE, "%s printed nothing; use --allow-empty if that is intended",
            command.purpose);
    return EXIT_ARGUMENTS;
}

enum exit_status template_render_command(const struct recipe *recipe, struct span json,
                                         struct buf *out, struct err *e)
{
    return run(recipe,
               (struct shell_command){
                   .purpose = "render", .text = recipe->render, .input = json, .output = out},
               e);
}

/* `engine` is NULL with --render. */
static enum exit_status render_file(struct job *job, const struct engine *engine,
                                    const struct document_node *node, struct buf *output)
{
    const char *words[CP_COUNT(engine->words) + 2] = {[CP_COUNT(engine->words)] =
                                                          buf_cstr(&job->path)};
    struct buf variable = {0};

    if (engine != NULL)
        memcpy(words, engine->words, sizeof(engine->words));
    buf_printf(&variable, "COPSE_TEMPLATE=%s", buf_cstr(&job->path));

    const struct shell_command command = {
        .purpose = engine != NULL ? words[0] : "render",
        .text = job->recipe->render,
        .words = engine != NULL ? words : NULL,
        .directory = buf_cstr(&job->directory),
        .variables = (const char *const[]){buf_cstr(&variable), NULL},
        .input = job->json,
        .output = output,
    };
    struct err cause;
    enum exit_status status = run(job->recipe, command, &cause);

    if (status != EXIT_FINE && cause.code == -ENOENT && engine != NULL)
        err_set(&cause, -ENOENT, "the program %s is missing; install the package %s", words[0],
                engine->package);
    if (status != EXIT_FINE)
        content_refuse_at(&node->place, cause.text, job->e);
    buf_fini(&variable);
    return status;
}

static enum exit_status refuse_result(const struct job *job)
{
    err_set(job->e, ERR_USAGE, "%s", buf_cstr(&job->out->error));
    return EXIT_ARGUMENTS;
}

static enum exit_status add_file(struct job *job, const struct document_node *node)
{
    const struct engine *engine = find_engine(node);
    struct document_node file = *node;
    struct buf output = {0};
    enum exit_status status = EXIT_FINE;

    if (engine != NULL || node == job->top) {
        status = render_file(job, job->recipe->render != NULL ? NULL : engine, node, &output);
        file.name.len -= engine != NULL ? SUFFIX_BYTES : 0;
        file.text = document_keep(job->out, buf_as_span(&output));
    }
    buf_fini(&output);
    return status != EXIT_FINE || document_add(job->out, file) ? status : refuse_result(job);
}

static enum exit_status add_node(struct job *job, const struct document_node *node)
{
    size_t bytes = job->path.len, at = job->out->count;

    job->out->place = (struct document_place){.origin = node->place.origin};
    if (node->kind != DOCUMENT_MAP)
        return add_file(job, node);
    if (!document_add(job->out, *node))
        return refuse_result(job);
    DOCUMENT_EACH (child, node) {
        enter(job, child);

        enum exit_status status = is_for_inclusion(child) ? EXIT_FINE : add_node(job, child);

        if (status != EXIT_FINE)
            return status;
        job->path.len = bytes;
    }
    document_close(job->out);
    return document_check_names(job->out, &job->out->nodes[at]) ? EXIT_FINE : refuse_result(job);
}

static enum exit_status render_below(struct job *job, const char *scratch)
{
    int dir = open(scratch, O_RDONLY | O_DIRECTORY | O_CLOEXEC);

    if (dir < 0) {
        err_sys(job->e, errno, "cannot open the directory for templates");
        return EXIT_ARGUMENTS;
    }

    int rc = write_templates(job, dir, "templates");

    close(dir);
    if (rc != 0) {
        err_wrap(job->e, "templates in $TMPDIR");
        return EXIT_ARGUMENTS;
    }
    buf_printf(&job->directory, "%s/templates", scratch);
    buf_char(&job->path, '.');
    if (job->top->kind != DOCUMENT_MAP)
        enter(job, job->top);
    return add_node(job, job->top);
}

static enum exit_status render_in_scratch(struct job *job)
{
    const char *parent = getenv("TMPDIR");
    char scratch[PATH_MAX];

    parent = parent != NULL && parent[0] != '\0' ? parent : "/tmp";
    snprintf(scratch, sizeof(scratch), "%s/copse-XXXXXX", parent);
    if (mkdtemp(scratch) == NULL) {
        err_sys(job->e, errno, "templates need a writable $TMPDIR: %s", parent);
        return EXIT_ARGUMENTS;
    }

    enum exit_status status = render_below(job, scratch);
    int rc = files_remove(AT_FDCWD, scratch);

    if (rc == 0 || status != EXIT_FINE)
        return status;
    err_sys(job->e, -rc, "cannot remove %s", scratch);
    return EXIT_ARGUMENTS;
}

/* NULL if the templates suit the recipe. */
static const char *find_fault(const struct recipe *recipe, const struct document_node *top)
{
    if (top->kind == DOCUMENT_MAP)
        return recipe->prints ? "a directory of templates needs a destination; - prints one" : NULL;
    if (find_engine(top) == NULL && recipe->render == NULL)
        return "the name of a template must end in .j2 or .jq, unless you give --render";
    return NULL;
}

enum exit_status template_render(const struct recipe *recipe, const struct document_node *templates,
                                 struct span json, struct document *out, struct err *e)
{
    struct job job = {.recipe = recipe, .top = templates, .json = json, .out = out, .e = e};
    const char *fault = find_fault(recipe, templates);
    sigset_t fatal, before;

    if (fault != NULL) {
        content_refuse_at(&templates->place, fault, e);
        return EXIT_ARGUMENTS;
    }
    /* A signal ends us only after the directory is removed. */
    program_fatal_signals(&fatal);
    pthread_sigmask(SIG_BLOCK, &fatal, &before);

    enum exit_status status = render_in_scratch(&job);

    pthread_sigmask(SIG_SETMASK, &before, NULL);
    buf_fini(&job.directory);
    buf_fini(&job.path);
    if (status != EXIT_FINE || recipe->allow_empty || document_has_values(out->nodes))
        return status;
    content_refuse_at(&templates->place, "makes no file; use --allow-empty if that is intended", e);
    return EXIT_ARGUMENTS;
}
