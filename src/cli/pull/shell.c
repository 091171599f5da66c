/* Runs the commands of --render, --check and --reload. */
#include "cli/pull/shell.h"

#include "base/clock.h"
#include "base/file.h"
#include "cli/common/program.h"

#include <errno.h>
#include <sys/mman.h>
#include <sys/wait.h>
#include <unistd.h>

static void add_quoted(struct buf *script, const char *word)
{
    buf_char(script, '\'');
    for (; *word != '\0'; word++) {
        if (*word == '\'')
            buf_lit(script, "'\\''");
        else
            buf_char(script, *word);
    }
    buf_char(script, '\'');
}

/* Users of find(1) put quotes around {}. Ours replace them. */
static size_t placeholder_bytes(const char *at)
{
    static const char *const forms[] = {"{}", "'{}'", "\"{}\""};

    for (size_t i = 0; i < CP_COUNT(forms); i++) {
        if (strncmp(at, forms[i], strlen(forms[i])) == 0)
            return strlen(forms[i]);
    }
    return 0;
}

static void write_script(const struct shell_command *command, struct buf *script)
{
    for (const char *at = command->text; *at != '\0';) {
        size_t bytes = command->path != NULL ? placeholder_bytes(at) : 0;

        if (bytes > 0)
            add_quoted(script, command->path);
        else
            buf_char(script, *at);
        at += bytes > 0 ? bytes : 1;
    }
}

/* Returns 0 or an errno. The input is a file in memory, so the command need not read it. */
static int run_script(const struct shell_command *command, const char *script, int *status)
{
    const struct program program = {
        .command = (const char *const[]){"/bin/sh", "-c", script, NULL},
        .input = memfd_create("input", MFD_CLOEXEC),
        .has_own_group = true,
        .timeout_ns = command->timeout_ms * NS_PER_MS,
        .output = command->output,
        .output_max_bytes = (size_t)SHELL_OUTPUT_MAX_MIB << 20,
    };

    if (program.input < 0)
        return errno;

    int errnum = -file_write_fd(program.input, command->input);

    if (errnum == 0)
        errnum = lseek(program.input, 0, SEEK_SET) < 0 ? errno : program_run(&program, status);
    close(program.input);
    return errnum;
}

int shell_run(const struct shell_command *command, struct err *e)
{
    const char *purpose = command->purpose;
    struct buf script = {0};
    int status = 0;

    write_script(command, &script);

    int errnum = run_script(command, buf_cstr(&script), &status);

    buf_fini(&script);
    if (errnum == ETIMEDOUT)
        return err_set(e, -errnum, "%s was killed after %g s (--command-timeout)", purpose,
                       (double)command->timeout_ms / 1000);
    if (errnum == EMSGSIZE)
        return err_set(e, -errnum, "%s printed more than %d MiB", purpose, SHELL_OUTPUT_MAX_MIB);
    if (errnum != 0)
        return err_sys(e, errnum, "run %s", purpose);
    if (WIFSIGNALED(status))
        return err_set(e, ERR_USAGE, "%s ended with signal %d", purpose, WTERMSIG(status));
    return status != 0 ? err_set(e, ERR_USAGE, "%s ended with %d", purpose, WEXITSTATUS(status))
                       : 0;
}
