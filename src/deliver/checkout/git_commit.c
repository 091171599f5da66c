/* The commit that is checked out, and its ancestors. */
#include "deliver/checkout/git_priv.h"

#include "base/json/jsonw.h"
#include "base/num.h"

#include <errno.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>

#define UNCOMMITTED " (with uncommitted changes)"

/* Returns 0 unless the clone is shallow. */
static uint64_t read_cut_s(const char *directory)
{
    const char *const shallow[] = {GIT, "rev-parse", "--is-shallow-repository", NULL};
    const char *const roots[] = {GIT,    "rev-list", "--timestamp", "--max-parents=0",
                                 "HEAD", "--",       NULL};
    SCOPED(buf) lines = {0};
    uint64_t time_s;

    if (!git_answers(directory, shallow, SPAN("true\n")) ||
        git_run(directory, roots, true, &lines, NULL) != 0)
        return 0;

    struct span rest = buf_as_span(&lines);

    return num_u64(span_cut(&rest, ' '), &time_s) ? time_s : 0;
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

void git_read_head(const char *path, size_t label_max_bytes, struct git_head *out)
{
    char real[PATH_MAX];

    if (realpath(path, real) == NULL)
        return;

    SCOPED(buf) directory = {0}, commit = {0}, changes = {0};
    const char *const status[] = {
        GIT, "status", "--porcelain", "--untracked-files=no", "--", git_locate(real, &directory),
        NULL};
    struct span label = read_commit(buf_cstr(&directory), &commit, out);
    struct span top = git_find_work_tree(buf_as_span(&directory));

    out->is_edited = git_run(directory.ptr, status, true, &changes, NULL) != 0 || changes.len > 0;
    out->cut_s = read_cut_s(directory.ptr);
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
