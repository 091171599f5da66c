/* Says which files of others a plan refuses, and what to do about them. */
#include "base/hash.h"
#include "client/program/shell.h"
#include "client/terminal/preview.h"
#include "deliver/destination/check_litter.h"
#include "deliver/destination/destination_priv.h"

#include <fnmatch.h>
#include <stdio.h>
#include <unistd.h>

/* That of another pull does not count: it is beside a file or directory of its name, or records
 * where its files are. */
static bool is_stray_state(const struct destination *d, const struct round_step *s)
{
    const char *name = s->entry.path.ptr;
    SCOPED(buf) neighbour = {0};

    if (s->found == NULL || s->key != NULL || fnmatch(".?*.copse", name, 0) != 0 ||
        ignored_by_options(&d->ignored, s->entry.path))
        return false;
    buf_printf(&neighbour, "%s/%.*s", d->path.ptr, (int)(strlen(name) - strlen("..copse")),
               name + 1);
    return (access(buf_cstr(&neighbour), F_OK) != 0 && !destination_is_state_of_another(d, name)) ||
           strcmp(name, strrchr(d->work_path.ptr, '/') + 1) == 0;
}

/* The command removes our own unused state first, because mv would move the old one into it. If
 * a long path cuts the message, the open parenthesis keeps a shell from running the rest. */
static int refuse_misnamed_state(const struct destination *d, struct span name, struct err *e)
{
    SCOPED(buf) directory = {0}, from = {0}, to = {0};

    shell_word(&directory, buf_as_span(&d->path));
    shell_word(&from, name);
    shell_word(&to, span_of(d->ignored.state));
    return err_set(
        e, ERR_USAGE,
        "holds a state under another name. If this directory had that name before, rename the "
        "state: (cd %s && rm -r %s && mv %s %s)",
        buf_cstr(&directory), buf_cstr(&to), buf_cstr(&from), buf_cstr(&to));
}

/* A state among the files shows that ours is not lost, but that we look in the wrong place. */
static int refuse_inner_state(const struct destination *d, const struct round_plan *plan,
                              struct err *e)
{
    const struct round_step *s = path_entry_child(plan_top(plan));

    if (d->settings->is_shared && !plan->takes && !plan->refuses)
        return 0;
    while (s != NULL && !is_stray_state(d, s))
        s = path_entry_sibling(s);
    if (s == NULL)
        return 0;
    if (d->ignored.state != NULL)
        return refuse_misnamed_state(d, s->entry.path, e);
    return content_refuse(s->entry.path,
                          "was not written by pull. The destination holds a state, so it may need "
                          "to be the --state-dir",
                          e);
}

/* Appends a line for each topmost path that is refused, or else taken. Returns the first. */
static const struct round_step *list_topmost(const struct round_plan *plan, struct buf *list)
{
    const struct round_step *first = NULL, *s = plan_top(plan);

    while (s != NULL) {
        if (!(plan->refuses ? s->is_refused : s->is_taken)) {
            s = path_entry_next(s);
            continue;
        }
        first = first != NULL ? first : s;
        buf_lit(list, "  ");
        preview_text(list, s->entry.path);
        buf_char(list, '\n');
        s = path_entry_after(s);
    }
    return first;
}

static int refuse_file(const struct destination *d, const struct round_plan *plan, struct span path,
                       bool is_empty_state, struct err *e)
{
    bool refuses_all = plan->input.rules.others == OTHERS_ALL_REFUSED;

    content_refuse(path,
                   refuses_all
                       ? "was not written by pull; move it away, name it with --exclude, or choose "
                         "another directory. If other programs write here too, add --shared"
                       : "was not written by pull, and is in the way; move it away, or rename the "
                         "key",
                   e);
    if (refuses_all && !destination_is_first(d))
        destination_advise_to_end_sharing(d, e);
    else if (!(refuses_all || is_empty_state) || plan->input.rules.adopts)
        return e->code;
    else if (destination_can_lose_state(d))
        err_add(e, ". If an earlier container wrote it, add --adopt, and keep the state in the "
                   "volume with --state-dir");
    else
        err_add(e, ". To replace it and keep a copy, add --adopt");
    return e->code;
}

/* The error names the first path. If there are more, they are printed, but a watching pull prints
 * the same list only once. */
int destination_refuse(struct destination *d, const struct round_plan *plan, struct err *e)
{
    const struct tree_node *content = plan->input.content;

    if (plan_top(plan) == NULL || content == NULL)
        return 0;

    bool is_empty_state = plan->input.rules.purpose == PLAN_DELIVER && destination_is_first(d) &&
                          ledger_owns_nothing(&d->ledger) && !check_litter_is_all_there_is(d);

    if (is_empty_state && content->is_dir && refuse_inner_state(d, plan, e) != 0)
        return e->code;

    SCOPED(buf) list = {0};
    const struct round_step *first = plan->refuses ? list_topmost(plan, &list) : NULL;
    const uint64_t listed = d->listed;

    d->listed = hash_bytes(buf_as_span(&list));
    if (first == NULL)
        return 0;
    if (d->listed != listed && strchr(buf_cstr(&list), '\n')[1] != '\0')
        fprintf(stderr, "%s: these are in the way:\n%s", d->path.ptr, list.ptr);
    return refuse_file(d, plan, first->entry.path, is_empty_state, e);
}

void destination_list_taken(const struct destination *d, const struct round_plan *plan)
{
    SCOPED(buf) list = {0};

    if (list_topmost(plan, &list) != NULL)
        fprintf(stderr, "%s: these would be adopted:\n%s", d->path.ptr, buf_cstr(&list));
}
