/* draft: see draft.h. */
#include "cli/keys/draft.h"

#include "base/clock.h"
#include "base/env.h"
#include "base/file.h"
#include "base/proto/limits.h"
#include "client/program/program.h"
#include "client/program/shell.h"

#include <ctype.h>
#include <errno.h>
#include <fcntl.h>
#include <ftw.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/wait.h>
#include <unistd.h>

#define SUFFIX_BYTES_MAX 16

/* NULL if the user has chosen none. */
static const char *chosen_editor(void)
{
    const char *editor = env_text(env_text("VISUAL")[0] != '\0' ? "VISUAL" : "EDITOR");

    return editor[0] != '\0' ? editor : NULL;
}

bool draft_has_editor(void)
{
    return chosen_editor() != NULL || isatty(STDIN_FILENO);
}

/* Returns "" unless the suffix is harmless in a path that the user may paste. */
static const char *suffix_of(const char *name)
{
    const char *dot = strrchr(name, '.');

    if (dot == NULL || strlen(dot) > SUFFIX_BYTES_MAX)
        return "";
    for (const char *c = dot + 1; *c != '\0'; c++) {
        if (!isalnum((unsigned char)*c))
            return "";
    }
    return dot;
}

bool draft_create(struct draft *d, const char *name, struct span original)
{
    const char *parent = env_text("TMPDIR")[0] == '/' ? env_text("TMPDIR") : "/tmp";

    d->original = original;
    d->is_untouched = true;
    buf_printf(&d->dir, "%s/copse-edit-XXXXXX", parent);
    (void)buf_cstr(&d->dir);
    if (mkdtemp(d->dir.ptr) == NULL) {
        fprintf(stderr, "Error:  create a directory in %s: %s. Set TMPDIR to another place.\n",
                parent, strerror(errno));
        buf_clear(&d->dir);
        return false;
    }
    buf_printf(&d->path, "%s/value%s", buf_cstr(&d->dir), suffix_of(name));

    int fd = open(buf_cstr(&d->path), O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600);
    int rc = fd < 0 ? -errno : file_write_fd(fd, original);

    if (fd >= 0 && close(fd) != 0 && rc == 0)
        rc = -errno;
    if (rc != 0)
        fprintf(stderr, "Error:  write %s: %s\n", buf_cstr(&d->path), strerror(-rc));
    return rc == 0;
}

/* Returns 0 with the status of waitpid, or an errno. Ctrl-C is meant for the editor, as in ed or
 * emacs, so it ends neither us nor the shell in between. */
static int run_editor(const char *editor, const char *path, int *status)
{
    const char *script = "trap : INT QUIT; eval \"$1\" '\"$2\"'";
    const char *const command[] = {"/bin/sh", "-c", script, "copse", editor, path, NULL};
    sigset_t keys, before;
    pid_t pid;

    sigemptyset(&keys);
    sigaddset(&keys, SIGINT);
    sigaddset(&keys, SIGQUIT);
    sigprocmask(SIG_BLOCK, &keys, &before);
    signal(SIGCHLD, SIG_DFL);

    int errnum = program_start(&(struct program){.command = command}, &pid);

    while (errnum == 0 && waitpid(pid, status, 0) < 0)
        errnum = errno == EINTR ? 0 : errno;
    while (sigtimedwait(&keys, NULL, &(struct timespec){0}) > 0)
        continue;
    sigprocmask(SIG_SETMASK, &before, NULL);
    return errnum;
}

/* Editors end the last line. A value that had no line end gets none, unless it is a new text of
 * several lines. */
static void drop_added_line_end(struct draft *d)
{
    struct span text = buf_as_span(&d->text);

    if (!span_ends(text, SPAN("\n")) || span_ends(d->original, SPAN("\n")))
        return;
    if (d->original.len > 0 || memchr(text.ptr, '\n', text.len - 1) == NULL)
        d->text.len -= span_ends(text, SPAN("\r\n")) && !span_ends(d->original, SPAN("\r")) ? 2 : 1;
}

bool draft_edit(struct draft *d)
{
    const char *editor = chosen_editor() != NULL ? chosen_editor() : "vi";
    const char *path = buf_cstr(&d->path);
    uint64_t start_ns = clock_mono_ns(&clock_system);
    int status = 0, errnum = run_editor(editor, path, &status);

    d->editor_ns = clock_mono_ns(&clock_system) - start_ns;
    buf_clear(&d->text);

    int rc = file_read(path, LIMIT_FORM_BYTES, &d->text);

    drop_added_line_end(d);
    d->is_untouched = rc == 0 && span_eq(buf_as_span(&d->text), d->original);
    if (errnum != 0)
        fprintf(stderr, "Error:  run the editor: %s", strerror(errnum));
    else if (status != 0)
        fprintf(stderr, "Error:  the editor `%s` has failed (VISUAL or EDITOR chooses it)", editor);
    else if (rc == -EFBIG)
        fputs("Error:  a value must be smaller than 10 MiB", stderr);
    else if (rc != 0)
        fprintf(stderr, "Error:  read %s: %s", path, strerror(-rc));
    else
        return true;
    fputs("; nothing was written\n", stderr);
    return false;
}

bool draft_filter(struct draft *d, const char *const *filter)
{
    SCOPED(buf) input = {0};
    struct err e;

    buf_span(&input, d->original);
    if (input.len > 0 && !span_ends(d->original, SPAN("\n")))
        buf_char(&input, '\n'); /* as get does; the shell's `read` needs it */
    buf_clear(&d->text);

    const struct shell_command command = {.purpose = "the filter",
                                          .words = filter,
                                          .input = buf_as_span(&input),
                                          .may_ask = true,
                                          .output = &d->text};
    int rc = shell_run(&command, &e);

    drop_added_line_end(d);
    d->is_untouched = span_eq(buf_as_span(&d->text), d->original);
    if (rc == 0 && d->text.len == 0) /* as jq does if it selects nothing */
        rc = err_set(&e, ERR_USAGE, "the filter has printed nothing");
    if (rc != 0)
        fprintf(stderr, "Error:  %s; nothing was written\n", e.text);
    return rc == 0;
}

static int remove_entry(const char *path, CP_UNUSED const struct stat *status, CP_UNUSED int type,
                        CP_UNUSED struct FTW *place)
{
    return remove(path);
}

void draft_close(struct draft *d, bool keeps_typed)
{
    const char *dir = buf_cstr(&d->dir), *path = buf_cstr(&d->path);

    if (d->dir.len > 0 && keeps_typed) {
        if (d->is_untouched)
            (void)unlink(path);
        if (rmdir(dir) != 0) /* an editor that has crashed may leave a swap file */
            fprintf(stderr, "Your text is in %s, which only you can read.\n",
                    file_type(path) > 0 ? path : dir);
    } else if (d->dir.len > 0 && nftw(dir, remove_entry, 4, FTW_DEPTH | FTW_PHYS) != 0) {
        fprintf(stderr, "Warning: remove %s: %s\n", dir, strerror(errno));
    }
    buf_fini(&d->dir);
    buf_fini(&d->path);
    buf_fini(&d->text);
}
