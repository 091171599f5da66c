/* Finds the work tree of a path, and runs git there. */
#include "deliver/checkout/git_priv.h"

#include "base/env.h"
#include "base/file.h"
#include "base/mem.h"
#include "client/document/document.h"
#include "client/program/program_job.h"

#include <errno.h>
#include <limits.h>
#include <stdlib.h>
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

/* Whether the variables of git make `directory` a work tree. A relative GIT_WORK_TREE does not
 * count, because a hook may have changed its directory. */
static bool is_named_by_variables(struct span directory)
{
    const char *tree = env_text("GIT_WORK_TREE"), *repository = env_text("GIT_DIR");
    char real[PATH_MAX];

    return tree[0] == '/' && repository[0] != '\0' && git_has_entry(span_of(repository), "HEAD") &&
           realpath(tree, real) != NULL && span_eq(span_trim_end(directory, "/"), span_of(real));
}

bool git_is_top(struct span directory)
{
    return git_has_entry(directory, ".git") || is_named_by_variables(directory);
}

struct span git_find_work_tree(struct span path)
{
    while (path.len > 0 && (path.ptr[path.len - 1] != '/' || !git_is_top(path)))
        path.len--;
    return path;
}

bool git_is_in_hook(void)
{
    return env_text("GIT_DIR")[0] != '\0';
}

/* If `name` in the directory `place` is a file, it holds `prefix` and a path, to which `place` then
 * moves on. Returns 1 in that case, 0 if it is no file, or an error. */
static int follow_pointer(struct buf *place, const char *name, struct span prefix, struct err *e)
{
    SCOPED(buf) path = {0}, text = {0};

    buf_printf(&path, "%s%s", buf_cstr(place), name);

    int type = file_type(buf_cstr(&path));
    int rc = type == S_IFREG ? file_read(path.ptr, PATH_MAX, &text) : type;

    if (rc < 0)
        return err_sys(e, -rc, "cannot read %s", path.ptr);
    if (type != S_IFREG || !span_starts(buf_as_span(&text), prefix))
        return 0;

    struct span target = span_trim_end(span_from(buf_as_span(&text), prefix.len), "\r\n");

    if (span_starts(target, SPAN("/")))
        buf_clear(place);
    buf_span(place, target);
    buf_char(place, '/');
    return 1;
}

/* In a submodule or a linked work tree, .git is a file that names a directory of git. For a linked
 * work tree, that directory in turn names the repository. */
int git_find_repository(struct span top, struct buf *out, struct err *e)
{
    int rc = 0;

    if (top.len > 0 && git_has_entry(top, ".git")) {
        buf_span(out, top);
        rc = follow_pointer(out, ".git", SPAN("gitdir: "), e);
        if (rc == 0)
            buf_lit(out, ".git/");
    } else {
        buf_printf(out, "%s/", env_text("GIT_DIR"));
    }
    if (rc >= 0)
        rc = follow_pointer(out, "commondir", SPAN(""), e);
    return rc < 0 ? rc : 0;
}

/* ---- running git ---- */

/* Git sets these for its hooks. They would override the repository that our path is in. */
static bool names_repository(const char *variable)
{
    struct span text = span_of(variable), name = span_cut(&text, '=');

    return span_eq(name, SPAN("GIT_DIR")) || span_eq(name, SPAN("GIT_WORK_TREE")) ||
           span_eq(name, SPAN("GIT_INDEX_FILE"));
}

/* Fills `out` with the pointers of an environment, which borrow from `repository`. A work tree
 * without .git needs the variables, and GIT_DIR must then hold in any directory. */
static void make_environment(const char *directory, struct buf *repository, struct buf *out)
{
    SCOPED(buf) inside = {0};
    char real[PATH_MAX];

    buf_printf(&inside, "%s/", directory);

    struct span top = git_find_work_tree(buf_as_span(&inside));
    bool needs_variables =
        top.len > 0 && !git_has_entry(top, ".git") && realpath(env_text("GIT_DIR"), real) != NULL;

    if (needs_variables)
        buf_printf(repository, "GIT_DIR=%s", real);
    for (char **variable = environ; *variable != NULL; variable++) {
        const char *text = *variable;

        if (needs_variables && span_starts(span_of(text), SPAN("GIT_DIR=")))
            text = buf_cstr(repository);
        if (needs_variables || !names_repository(text))
            buf_add(out, (const void *)&text, sizeof(text));
    }
    buf_add(out, (const void *)&(char *){NULL}, sizeof(char *));
}

int git_run(const char *directory, const char *const *words, bool is_quiet, struct buf *out,
            struct err *e)
{
    SCOPED(buf) repository = {0}, environment = {0}, last_line = {0};
    int status = 0;

    make_environment(directory, &repository, &environment);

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
