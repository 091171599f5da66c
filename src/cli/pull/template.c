#include "cli/pull/template.h"

#include "cli/common/durable_file.h"
#include "cli/common/program.h"
#include "cli/pull/content.h"
#include "cli/pull/files.h"
#include "cli/pull/shell.h"

#include <ctype.h>
#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <sys/stat.h>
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
    int fd;               /* of that */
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

/* Returns 0 or -errno. */
static int write_file(struct job *job, struct span bytes)
{
    int fd = openat(job->fd, buf_cstr(&job->path), O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC,
                    S_IRUSR | S_IWUSR);

    if (fd < 0)
        return -errno;

    int rc = durable_file_write(fd, bytes);

    return close(fd) != 0 && rc == 0 ? -errno : rc;
}

static int write_node(struct job *job, const struct document_node *node, size_t depth,
                      bool is_needed)
{
    size_t bytes = job->path.len;
    int rc = 0;

    if (depth > FILES_DEPTH_MAX)
        return content_refuse_at(&node->place, "is too deep for a file", job->e);
    enter(job, node);
    is_needed = is_needed || is_for_inclusion(node) || find_engine(node) != NULL;
    if (node->kind == DOCUMENT_MAP)
        rc = mkdirat(job->fd, buf_cstr(&job->path), S_IRWXU) == 0 ? 0 : -errno;
    else if (is_needed || !node->place.is_secret)
        rc = write_file(job, node->text);
    if (rc != 0) {
        content_refuse_at(&node->place, strerror(-rc), job->e);
        return err_wrap(job->e, "cannot write a template to $TMPDIR");
    }
    DOCUMENT_EACH (child, node) {
        if (write_node(job, child, depth + 1, is_needed) != 0)
            return ERR_USAGE;
    }
    job->path.len = bytes;
    return 0;
}

static int write_templates(struct job *job)
{
    job->fd = open(buf_cstr(&job->directory), O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    if (job->fd < 0)
        return err_sys(job->e, errno, "cannot open the directory for templates");

    int rc = job->top->kind == DOCUMENT_MAP ? 0 : write_node(job, job->top, 1, true);

    DOCUMENT_EACH (child, job->top)
        rc = rc != 0 ? rc : write_node(job, child, 1, false);
    close(job->fd);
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

static enum exit_status render_in_directory(struct job *job)
{
    const char *parent = getenv("TMPDIR");
    enum exit_status status = EXIT_ARGUMENTS;

    parent = parent != NULL && parent[0] != '\0' ? parent : "/tmp";
    buf_printf(&job->directory, "%s/copse-templates-XXXXXX", parent);
    (void)buf_cstr(&job->directory);
    if (mkdtemp(job->directory.ptr) == NULL) {
        err_sys(job->e, errno, "templates need a writable $TMPDIR: %s", parent);
        return status;
    }
    buf_char(&job->path, '.');
    if (write_templates(job) == 0) {
        if (job->top->kind != DOCUMENT_MAP)
            enter(job, job->top);
        status = add_node(job, job->top);
    }

    int rc = files_remove(AT_FDCWD, job->directory.ptr);

    if (rc == 0 || status != EXIT_FINE)
        return status;
    err_sys(job->e, -rc, "cannot remove %s", job->directory.ptr);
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

    enum exit_status status = render_in_directory(&job);

    pthread_sigmask(SIG_SETMASK, &before, NULL);
    buf_fini(&job.directory);
    buf_fini(&job.path);
    if (status != EXIT_FINE || recipe->allow_empty || document_has_values(out->nodes))
        return status;
    content_refuse_at(&templates->place, "makes no file; use --allow-empty if that is intended", e);
    return EXIT_ARGUMENTS;
}
