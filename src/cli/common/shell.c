/* Runs the commands of pull and run: see shell.h. */
#include "cli/common/shell.h"

#include "base/clock.h"
#include "base/file.h"
#include "cli/common/program_job.h"

#include <ctype.h>
#include <errno.h>
#include <sys/mman.h>
#include <unistd.h>

/* ---- {} ----
 *
 * A plain path means the same in any quotes, also to a shell that the command starts, so it goes
 * into the text. Any other path goes into a variable, whose value sh never runs. One form of its
 * expansion is a single word both inside and outside of double quotes. Only single quotes must be
 * closed around it. */

#define PATH_VARIABLE  "copse_path"
#define PATH_EXPANSION "${" PATH_VARIABLE "+\"$" PATH_VARIABLE "\"}"

static bool is_plain(const char *path)
{
    for (const unsigned char *at = (const unsigned char *)path; *at != '\0'; at++) {
        if (*at < 0x80 && !isalnum(*at) && strchr("/._-+@:,=%", *at) == NULL)
            return false;
    }
    return true;
}

/* `awaited` is a stack of the characters that end what is open: quotes, subshells, a comment. */
static char innermost(const struct buf *awaited)
{
    return awaited->len > 0 ? awaited->ptr[awaited->len - 1] : '\0';
}

/* Follows the quoting over the character at `at`. Returns how many bytes belong to it. */
static size_t follow_quotes(struct buf *awaited, const char *at, bool starts_word)
{
    char end = innermost(awaited);

    if (*at == end) {
        awaited->len--;
        return 1;
    }
    if (end == '\'' || end == '\n')
        return 1;
    if (at[0] == '\\' && at[1] != '\0' && at[1] != '{')
        return 2;
    if (at[0] == '$' && at[1] == '(') {
        buf_char(awaited, ')');
        return 2;
    }
    if (*at == '`' || (end != '"' && (*at == '"' || *at == '\'')))
        buf_char(awaited, *at);
    else if (end != '"' && *at == '(')
        buf_char(awaited, ')');
    else if (end != '"' && *at == '#' && starts_word)
        buf_char(awaited, '\n');
    return 1;
}

static void write_script(const char *text, const char *path, struct buf *script)
{
    struct buf awaited = {0};

    for (const char *at = text; *at != '\0';) {
        size_t bytes = 2;

        if (path == NULL || strncmp(at, "{}", bytes) != 0) {
            bytes = follow_quotes(&awaited, at, at == text || strchr(" \t\n;&|(", at[-1]) != NULL);
            buf_add(script, at, bytes);
        } else if (is_plain(path)) {
            buf_span(script, span_of(path));
        } else {
            buf_printf(script, innermost(&awaited) == '\'' ? "'%s'" : "%s", PATH_EXPANSION);
        }
        at += bytes;
    }
    buf_fini(&awaited);
}

/* ---- running ---- */

static bool is_among(const char *variable, const char *const *variables)
{
    size_t bytes = strcspn(variable, "=") + 1;

    for (; variables != NULL && *variables != NULL; variables++) {
        if (strncmp(*variables, variable, bytes) == 0)
            return true;
    }
    return false;
}

/* Fills `list` with the pointers of an environment. `path` is one more variable, or NULL. */
static void list_variables(const char *const *variables, const char *path, struct buf *list)
{
    const char *const last[] = {path, NULL};

    for (char **ours = environ; *ours != NULL; ours++) {
        if (!is_among(*ours, variables) && !is_among(*ours, last))
            buf_add(list, (const void *)ours, sizeof(*ours));
    }
    for (; variables != NULL && *variables != NULL; variables++)
        buf_add(list, (const void *)variables, sizeof(*variables));
    buf_add(list, (const void *)last, sizeof(last));
}

/* Returns 0 or an errno. The input is a file in memory, so the command need not read it. */
static int run_with_input(struct program program, struct span input, int *status)
{
    program.input = memfd_create("input", MFD_CLOEXEC);
    if (program.input < 0)
        return errno;

    int errnum = -file_write_fd(program.input, input);

    if (errnum == 0)
        errnum = lseek(program.input, 0, SEEK_SET) < 0 ? errno : program_run(&program, status);
    close(program.input);
    return errnum;
}

int shell_run(const struct shell_command *command, struct err *e)
{
    struct buf script = {0}, path = {0}, environment = {0};
    int status = 0;

    if (command->text != NULL)
        write_script(command->text, command->path, &script);
    if (command->path != NULL)
        buf_printf(&path, PATH_VARIABLE "=%s", command->path);
    list_variables(command->variables, path.len > 0 ? buf_cstr(&path) : NULL, &environment);

    const char *const shell[] = {PROGRAM_SHELL, "-c", buf_cstr(&script), NULL};
    const struct program program = {
        .command = command->text != NULL ? shell : command->words,
        .environment = (char *const *)(void *)environment.ptr,
        .directory = command->directory,
        .has_own_group = true,
        .timeout_ns = command->timeout_ms * NS_PER_MS,
        .output = command->output,
        .output_max_bytes = (size_t)SHELL_OUTPUT_MAX_MIB << 20,
        .last_line = command->last_line,
        .lock = command->lock,
    };
    int errnum = run_with_input(program, command->input, &status);
    int rc = program_judge(&program, command->purpose, errnum, status, e);

    if (rc == -ETIMEDOUT)
        err_add(e, " (--command-timeout)");
    buf_fini(&script);
    buf_fini(&path);
    buf_fini(&environment);
    return rc;
}
