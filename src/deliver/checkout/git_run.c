/* Finds the work tree of a path, and runs git there. */
#include "deliver/checkout/git_priv.h"

#include "base/mem.h"
#include "client/document/document.h"
#include "client/program/program_job.h"

#include <errno.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

#define GIT_STATUS_USAGE 129

/* ---- work trees ---- */

bool git_has_entry(struct span directory, const char *name)
{
    char *path = mem_printf("%.*s/%s", (int)directory.len, directory.ptr, name);
    bool exists = access(path, F_OK) == 0;

    mem_free(path);
    return exists;
}

struct span git_find_work_tree(struct span path)
{
    while (path.len > 0 && (path.ptr[path.len - 1] != '/' || !git_has_entry(path, ".git")))
        path.len--;
    return path;
}

/* ---- running git ---- */

/* Git sets these for its hooks. They would override the repository that our path is in. */
static bool names_repository(const char *variable)
{
    struct span text = span_of(variable), name = span_cut(&text, '=');

    return span_eq(name, SPAN("GIT_DIR")) || span_eq(name, SPAN("GIT_WORK_TREE")) ||
           span_eq(name, SPAN("GIT_INDEX_FILE"));
}

int git_run(const char *directory, const char *const *words, bool is_quiet, struct buf *out,
            struct err *e)
{
    SCOPED(buf) environment = {0}, last_line = {0};
    int status = 0;

    for (char **variable = environ; *variable != NULL; variable++) {
        if (!names_repository(*variable))
            buf_add(&environment, (const void *)variable, sizeof(*variable));
    }
    buf_add(&environment, (const void *)&(char *){NULL}, sizeof(char *));

    const struct program program = {.command = words,
                                    .environment = (char *const *)(void *)environment.ptr,
                                    .directory = directory,
                                    .input = PROGRAM_NO_INPUT,
                                    .output = out,
                                    .output_max_bytes = DOCUMENT_BYTES_MAX,
                                    .last_line = is_quiet ? &last_line : NULL,
                                    .is_quiet = is_quiet};
    int errnum = program_run(&program, &status);
    int rc = program_judge(&program, "git", errnum, status, e);

    if (errnum == ENOENT)
        err_set(e, rc, "--git needs the program git; install it");
    else if (WEXITSTATUS(status) == GIT_STATUS_USAGE)
        err_set(e, rc, "git is too old; install 2.15 or later");
    else if (rc != 0 && last_line.len > 0)
        err_set(e, rc, "its last line is \"%s\"", last_line.ptr + strspn(last_line.ptr, "\t "));
    return rc;
}

const char *git_locate(const char *real, struct buf *directory)
{
    struct stat status;
    bool is_dir = stat(real, &status) == 0 && S_ISDIR(status.st_mode);
    const char *name = is_dir ? "." : strrchr(real, '/') + 1;

    buf_add(directory, real, is_dir ? strlen(real) : (size_t)(name - real));
    if (directory->ptr[directory->len - 1] != '/')
        buf_char(directory, '/');
    return name;
}

bool git_answers(const char *directory, const char *const *words, struct span line)
{
    SCOPED(buf) text = {0};

    return git_run(directory, words, true, &text, NULL) == 0 && span_eq(buf_as_span(&text), line);
}
