/* The commit that is checked out, and its ancestors. */
#include "deliver/checkout/git_priv.h"

#include "base/json/jsonw.h"
#include "base/num.h"

#include <errno.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>

#define UNCOMMITTED " (with uncommitted changes)"

/* This spares each push one run of git. `directory` ends with a slash. */
static bool is_shallow(const char *directory)
{
    SCOPED(buf) repository = {0};

    return git_find_repository(git_find_work_tree(span_of(directory)), &repository, NULL) == 0 &&
           git_has_entry(buf_as_span(&repository), "shallow");
}

/* Git lists the commits at a cut as having no parents, but their text still names them. A true root
 * stands in only if there is no cut: git calls a clone of a branch with one commit shallow too. */
static void read_cut(const char *directory, struct buf *out)
{
    const char *const oldest[] = {GIT,    "rev-list", "--timestamp", "--header", "--max-parents=0",
                                  "HEAD", "--",       NULL};
    SCOPED(buf) list = {0};

    if (!is_shallow(directory) || git_run(directory, oldest, true, &list, NULL) != 0)
        return;

    struct span all = buf_as_span(&list);

    for (struct span rest = all; rest.len > 0;) {
        struct span text = span_cut(&rest, '\0'), first = span_cut(&text, '\n');
        struct span time = span_cut(&first, ' ');

        for (struct span line; (line = span_cut(&text, '\n')).len > 0;) {
            if (span_eq(span_cut(&line, ' '), SPAN("parent")))
                buf_printf(out, "%.*s %.*s\n", (int)time.len, time.ptr, (int)line.len, line.ptr);
        }
    }
    if (out->len == 0)
        buf_span(out, span_cut(&all, '\n'));
}

/* Returns the short id and the subject, which are in `text`. */
static struct span read_commit(const char *directory, struct buf *text, struct git_head *out)
{
    const char *const log[] = {
        GIT, "log", "-1", "--no-show-signature", "--encoding=UTF-8", "--format=%H %ct %h %s", NULL};

    if (git_run(directory, log, true, text, NULL) != 0)
        return SPAN("no commit");

    struct span rest = buf_as_span(text), line = span_cut(&rest, '\n'), id = span_cut(&line, ' ');

    snprintf(out->id, sizeof(out->id), "%.*s", (int)id.len, id.ptr);
    if (!num_u64(span_cut(&line, ' '), &out->time_s))
        out->time_s = 0;
    return line;
}

void git_read_head(const char *path, bool is_edited, size_t label_max_bytes, struct git_head *out)
{
    char real[PATH_MAX];

    if (realpath(path, real) == NULL)
        return;

    SCOPED(buf) directory = {0}, commit = {0};

    (void)git_locate(real, &directory);

    struct span label = read_commit(buf_cstr(&directory), &commit, out);
    struct span top = git_find_work_tree(buf_as_span(&directory));

    out->is_edited = is_edited;
    read_cut(directory.ptr, &out->cut);
    buf_span(&out->place, span_trim_end(span_of(real + num_excess(top.len, 1)), "/"));
    label.len = num_min(label.len, label_max_bytes - (out->is_edited ? strlen(UNCOMMITTED) : 0));
    while (!jsonw_is_utf8(label))
        label.len--;
    buf_span(&out->label, label);
    if (out->is_edited)
        buf_lit(&out->label, UNCOMMITTED);
}

void git_head_fini(struct git_head *head)
{
    buf_fini(&head->cut);
    buf_fini(&head->place);
    buf_fini(&head->label);
}

/* Asking git about one commit would make a partial clone download that commit if it lacks it. So we
 * list them, and first only the newest, which usually have the one that was pushed last. */
int git_has_ancestor(const char *path, const char *id, bool *has, struct err *e)
{
    static const char *const limits[] = {"--max-count=256", "--max-count=-1"};
    SCOPED(buf) directory = {0}, list = {0};
    char real[PATH_MAX];
    int rc = 0;

    *has = false;
    if (realpath(path, real) == NULL)
        return err_sys(e, errno, "%s", path);
    (void)git_locate(real, &directory);
    for (size_t i = 0; rc == 0 && !*has && i < CP_COUNT(limits); i++) {
        /* HEAD is missing on a branch that has no commit yet. */
        const char *const words[] = {GIT,    "rev-list", limits[i], "--ignore-missing",
                                     "HEAD", "--",       NULL};

        buf_clear(&list);
        rc = git_run(buf_cstr(&directory), words, true, &list, e);
        *has = span_contains(buf_as_span(&list), span_of(id));
    }
    return *has ? 0 : rc;
}

bool git_is_in_submodule(const char *real)
{
    const char *const words[] = {GIT, "rev-parse", "--show-superproject-working-tree", NULL};
    SCOPED(buf) directory = {0}, line = {0};

    (void)git_locate(real, &directory);
    return git_run(buf_cstr(&directory), words, true, &line, NULL) == 0 && line.len > 0;
}
