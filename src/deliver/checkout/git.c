#include "deliver/checkout/git.h"

#include "base/json/jsonw.h"
#include "base/num.h"
#include "cli/program/program_job.h"
#include "deliver/document/document.h"
#include "deliver/inputs/content.h"

#include <errno.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#define GIT         "git", "--no-optional-locks", "--literal-pathspecs"
#define UNCOMMITTED " (with uncommitted changes)"

/* ---- running git ---- */

/* A hook of git has these. In another directory they would make git list other files. */
static bool names_repository(const char *variable)
{
    struct span text = span_of(variable), name = span_cut(&text, '=');

    return span_eq(name, SPAN("GIT_DIR")) || span_eq(name, SPAN("GIT_WORK_TREE")) ||
           span_eq(name, SPAN("GIT_INDEX_FILE"));
}

/* Without `e`, the messages of git are not shown. */
static int run(const char *directory, const char *const *words, struct buf *out, struct err *e)
{
    struct buf environment = {0};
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
                                    .is_quiet = e == NULL};
    int errnum = program_run(&program, &status);

    buf_fini(&environment);
    if (errnum == ENOENT)
        return err_set(e, -errnum, "--git needs the program git; install it");
    return program_judge(&program, "git", errnum, status, e);
}

/* Sets `directory` to where git must run to see `real`. Returns the name that it has there. */
static const char *locate(const char *real, struct buf *directory)
{
    struct stat status;
    bool is_dir = stat(real, &status) == 0 && S_ISDIR(status.st_mode);
    const char *name = is_dir ? "." : strrchr(real, '/') + 1;

    buf_add(directory, real, is_dir ? strlen(real) : (size_t)(name - real));
    if (directory->ptr[directory->len - 1] != '/')
        buf_char(directory, '/');
    return name;
}

/* ---- files ---- */

static void add_path(json_t *paths, struct span path)
{
    struct buf text = {0};

    buf_span(&text, path);
    CP_ASSERT(json_object_set_new_nocheck(paths, buf_cstr(&text), json_null()) == 0);
    buf_fini(&text);
}

static bool is_checked_out(const char *submodule)
{
    struct buf path = {0};

    buf_printf(&path, "%s/.git", submodule);

    bool exists = access(buf_cstr(&path), F_OK) == 0;

    buf_fini(&path);
    return exists;
}

/* `status` is "TAG MODE ID STAGE". A sparse checkout leaves out files with the tag S. */
static int add_entry(json_t *paths, struct span status, const char *real, struct span place,
                     const struct exclude *exclude, struct err *e)
{
    bool is_sparse = span_eq(span_cut(&status, ' '), SPAN("S"));
    bool is_submodule = span_eq(span_cut(&status, ' '), SPAN("160000"));
    struct stat file;

    for (size_t end = 1; real[end - 1] != '\0'; end++) {
        if (real[end] == '/' || real[end] == '\0')
            add_path(paths, span_make(real, end));
    }
    if (exclude_has(exclude, place))
        return 0;
    if (is_sparse && lstat(real, &file) != 0)
        return content_refuse(span_of(real),
                              "the sparse checkout lacks this; check it out, or use --exclude", e);
    if (is_submodule && !is_checked_out(real))
        return content_refuse(
            span_of(real), "the submodule is not checked out; run git submodule update --init", e);
    return is_submodule ? git_add_tracked(paths, real, place, exclude, e) : 0;
}

int git_add_tracked(json_t *paths, const char *real, struct span place,
                    const struct exclude *exclude, struct err *e)
{
    struct buf path = {0}, inner = {0}, list = {0};
    const char *const words[] = {GIT,  "ls-files",          "-z", "-t", "--stage",
                                 "--", locate(real, &path), NULL};
    size_t directory_bytes = path.len;
    int rc = run(buf_cstr(&path), words, &list, e);

    if (rc == 0 && list.len == 0)
        rc = content_refuse(span_of(real), "git does not track this; add it, or omit --git", e);
    for (struct span rest = buf_as_span(&list); rc == 0 && rest.len > 0;) {
        struct span name = span_cut(&rest, '\0'), status = span_cut(&name, '\t');

        path.len = directory_bytes;
        buf_span(&path, name);
        buf_clear(&inner);
        buf_printf(&inner, "%.*s/%.*s", (int)place.len, place.ptr, (int)name.len, name.ptr);
        rc = add_entry(paths, status, buf_cstr(&path), buf_as_span(&inner), exclude, e);
    }
    buf_fini(&path);
    buf_fini(&inner);
    buf_fini(&list);
    return rc;
}

void git_add_ignored(json_t *paths, const char *real)
{
    struct buf path = {0}, list = {0};
    const char *const words[] = {
        GIT, "ls-files", "-z", "--others", "--ignored", "--exclude-standard", locate(real, &path),
        NULL};
    size_t directory_bytes = path.len;

    if (run(buf_cstr(&path), words, &list, NULL) != 0)
        buf_clear(&list);
    for (struct span rest = buf_as_span(&list); rest.len > 0; path.len = directory_bytes) {
        buf_span(&path, span_cut(&rest, '\0'));
        add_path(paths, buf_as_span(&path));
    }
    buf_fini(&path);
    buf_fini(&list);
}

/* ---- the commit ---- */

static void describe(const char *real, size_t max_bytes, struct buf *out)
{
    struct buf directory = {0}, commit = {0}, changes = {0};
    const char *const log[] = {
        GIT, "log", "-1", "--no-show-signature", "--encoding=UTF-8", "--format=%h %s", NULL};
    const char *const status[] = {
        GIT, "status", "--porcelain", "--untracked-files=no", "--", locate(real, &directory), NULL};

    if (run(buf_cstr(&directory), log, &commit, NULL) != 0)
        buf_lit(&commit, "no commit");

    bool differs = run(buf_cstr(&directory), status, &changes, NULL) != 0 || changes.len > 0;
    struct span rest = buf_as_span(&commit), line = span_cut(&rest, '\n');

    line.len = num_min(line.len, max_bytes - (differs ? strlen(UNCOMMITTED) : 0));
    while (!jsonw_is_utf8(line))
        line.len--;
    buf_span(out, line);
    if (differs)
        buf_lit(out, UNCOMMITTED);
    buf_fini(&directory);
    buf_fini(&commit);
    buf_fini(&changes);
}

void git_describe(const char *path, size_t max_bytes, struct buf *out)
{
    char *real = realpath(path, NULL);

    if (real != NULL)
        describe(real, max_bytes, out);
    free(real);
}
