/* Writes the target of a plan: see stage.h. */
#include "deliver/destination/stage.h"

#include "base/durable_file.h"
#include "deliver/destination/destination_priv.h"
#include "deliver/files/files.h"

#include <errno.h>
#include <stdio.h>
#include <unistd.h>

struct staging {
    const struct destination *d;
    const struct round_plan *plan;
    bool is_for_check; /* unchanged files are not synced, because links will replace them */
    /* For stage_settle. */
    const struct round_plan *checked;
    const struct observation *staged;
};

/* Where the file of one step goes. */
struct place {
    const struct staging *how;
    const struct round_step *step;
    const char *name;
    int dir;
    int live; /* the directory with the file in place; -1: there is none to link to */
};

typedef int place_visitor(const struct place *at, struct err *e);

static struct span label_of(const struct round_plan *plan, const struct round_step *step)
{
    if (step->key != NULL && !step->restores)
        return step->key->key;
    return step->entry.depth > 0 ? step->entry.path : span_of(plan->input.rules.name);
}

static int cannot_write(const struct place *at, int errnum, struct err *e)
{
    return files_refuse_write(label_of(at->how->plan, at->step), errnum, e);
}

/* `dir` is the directory at that place. */
static int visit_children(const struct place *at, int dir, place_visitor *visit, struct err *e)
{
    const size_t path_bytes = at->step->entry.depth > 0 ? at->step->entry.path.len + 1 : 0;
    struct place below = {.how = at->how, .dir = dir, .live = -1};
    int rc = 0;

    if (at->live >= 0 && S_ISDIR(plan_found_type(at->step)))
        below.live = file_tree_open(at->live, at->name);
    for (below.step = path_entry_child(at->step); rc == 0 && below.step != NULL;
         below.step = path_entry_sibling(below.step)) {
        below.name = below.step->entry.path.ptr + path_bytes;
        rc = visit(&below, e);
    }
    if (below.live >= 0)
        close(below.live);
    return rc;
}

/* ---- writing ---- */

static place_visitor write_step;

static int write_children(const void *context, int dir, struct err *e)
{
    return visit_children(context, dir, write_step, e);
}

static bool is_unchanged_file(const struct round_step *step)
{
    return step->action == PLAN_SAME && S_ISREG(step->type);
}

/* Returns false if the file must be written: there are no links here, or it has changed since. */
static bool link_unchanged(const struct place *at)
{
    struct statx linked;

    if (at->live < 0 || linkat(at->live, at->name, at->dir, at->name, 0) != 0)
        return false;
    if (file_tree_status(at->dir, at->name, &linked) == 0 &&
        file_tree_is_untouched(&at->step->found->status, &linked))
        return true;
    (void)unlinkat(at->dir, at->name, 0); /* if this fails, so does the next step */
    return false;
}

static int create(const struct place *at, const struct round_step *step, struct err *e)
{
    const struct plan_input *in = &at->how->plan->input;
    bool replaces = plan_found_type(step) == step->type;
    const struct new_file file = {.content = in->content,
                                  .key = step->key,
                                  .access = in->rules.access,
                                  .top_name = in->rules.name,
                                  .label = label_of(at->how->plan, step),
                                  .is_dir = S_ISDIR(step->type),
                                  .is_synced = !(at->how->is_for_check && is_unchanged_file(step)),
                                  .bytes = step->bytes,
                                  .rights = step->rights,
                                  .inherits = step->inherits,
                                  .replaced = replaces ? &step->found->status : NULL,
                                  .keeps_times =
                                      replaces && !step->restores && step->found->has_key_bytes,
                                  .fill = write_children,
                                  .context = at};

    return files_create(&file, at->dir, at->name, e);
}

static int restore(const struct place *at, struct err *e)
{
    const struct saved_file *saved = at->step->saved;
    SCOPED(buf) path = {0};

    if (!saved->is_large && !S_ISLNK(saved->type))
        return create(at, at->step, e);
    buf_span(&path, saved->bytes);
    if (saved->is_large ? linkat(at->how->d->work, buf_cstr(&path), at->dir, at->name, 0) != 0
                        : symlinkat(buf_cstr(&path), at->dir, at->name) != 0)
        return cannot_write(at, errno, e);
    if (S_ISLNK(saved->type)) /* only root can, and the owner of a link decides little */
        (void)!fchownat(at->dir, at->name, saved->rights.user, saved->rights.group,
                        AT_SYMLINK_NOFOLLOW);
    return 0;
}

/* Nothing must stop the way back. So an edit that cannot be written makes way for its key. */
static int restore_or_warn(const struct place *at, struct err *e)
{
    const struct destination *d = at->how->d;
    struct round_step plain = *at->step;
    SCOPED(buf) command = {0};
    struct err why;

    if (restore(at, &why) == 0)
        return 0;
    destination_add_kept_command(&command, d);
    fprintf(stderr, "Warning: %s: an edit is not restored: %s. To list the copies, run: %s\n",
            d->path.ptr, why.text, buf_cstr(&command));
    (void)unlinkat(at->dir, at->name, 0); /* if this fails and matters, the next step says so */
    if (plain.key == NULL)
        return 0;
    if (plain.key->is_dir)
        return err_set(e, why.code, "%s", why.text);
    plain.restores = false;
    plain.inherits = S_ISLNK(plain.type);
    plain.type = S_IFREG;
    plain.bytes = plain.key->value;
    return create(at, &plain, e);
}

static int write_step(const struct place *at, struct err *e)
{
    const struct round_step *step = at->step;

    if (!plan_stages(step) || (is_unchanged_file(step) && link_unchanged(at)))
        return 0;
    return step->restores && !S_ISDIR(step->type) ? restore_or_warn(at, e) : create(at, step, e);
}

static struct place top_place(const struct staging *how)
{
    const struct destination *d = how->d;

    return (struct place){how, plan_top(how->plan), d->name.ptr, d->stage,
                          how->is_for_check ? -1 : d->parent};
}

int stage_write(const struct destination *d, const struct round_plan *plan, struct err *e)
{
    const struct staging how = {.d = d, .plan = plan};
    const struct place top = top_place(&how);

    return write_step(&top, e);
}

int stage_write_again(const struct destination *d, const struct round_plan *plan, struct err *e)
{
    int rc = files_remove(d->stage, d->name.ptr);

    return rc == 0 ? stage_write(d, plan, e) : err_sys(e, -rc, "remove %s", d->staged_path.ptr);
}

int stage_write_for_check(const struct destination *d, const struct round_plan *plan, struct err *e)
{
    const struct staging how = {.d = d, .plan = plan, .is_for_check = true};
    const struct place top = top_place(&how);

    return write_step(&top, e) != 0 ? e->code : stage_add_copies(d, plan, e);
}

/* ---- after a check ---- */

static bool is_as_planned(const struct observed_file *file, const struct round_step *step)
{
    return file->has_key_bytes && files_rights_equal(&file->rights, &step->rights);
}

static place_visitor settle_step;

static int sync_settled(const struct place *at, struct err *e)
{
    int fd = file_tree_open(at->dir, at->name);

    if (fd < 0)
        return cannot_write(at, errno, e);

    bool is_dir = S_ISDIR(at->step->type);
    int rc = is_dir ? visit_children(at, fd, settle_step, e) : 0;
    int closed = durable_file_close(fd);

    if (rc != 0 || closed == 0 || (closed == -EINVAL && is_dir)) /* as in file_tree_sync */
        return rc;
    return cannot_write(at, -closed, e);
}

static int settle_step(const struct place *at, struct err *e)
{
    const struct round_step *step = at->step;
    const struct round_step *checked = plan_find(at->how->checked, step->entry.path);
    const struct observed_file *staged = path_table_find(&at->how->staged->files, step->entry.path);

    if (!plan_stages(step) && !plan_stages(checked))
        return 0;
    if (plan_stages(step) && plan_stages(checked) && step->type == checked->type) {
        /* The check may have removed it, or put something else in its place. */
        if (staged == NULL || (staged->status.stx_mode & S_IFMT) != step->type ||
            S_ISLNK(step->type))
            return 0;
        /* Without root, the copy stays in a directory that --mode has made read-only. */
        if (!is_unchanged_file(step) || !is_as_planned(staged, checked) ||
            unlinkat(at->dir, at->name, 0) != 0)
            return sync_settled(at, e);
    }

    int rc = files_remove(at->dir, at->name);

    return rc != 0 ? cannot_write(at, -rc, e) : write_step(at, e);
}

int stage_settle(const struct destination *d, const struct round_plan *checked,
                 const struct round_plan *plan, struct buf *sums, struct err *e)
{
    SCOPED(observation) staged = {0};
    const struct staging how = {.d = d, .plan = plan, .checked = checked, .staged = &staged};
    const struct place top = top_place(&how);
    struct plan_input input = plan->input;

    input.rules.others = OTHERS_REPLACED_IF_NEEDED; /* so that the file of each key is read */
    input.rules.adopts = false;
    stage_remove_copies(d, checked);
    if (observation_make(&staged, &(struct observer){.dir = d->stage}, &input, e) != 0)
        return e->code;
    for (const struct observed_file *f = path_table_top(&staged.files); f != NULL;
         f = path_entry_next(f)) {
        const struct round_step *step = plan_find(plan, f->entry.path);

        if (plan_stages(step) && !step->restores && f->sum != 0 && !f->has_key_bytes)
            buf_add(sums, &f->sum, sizeof(f->sum));
    }
    return settle_step(&top, e);
}

/* ---- after an undo ---- */

static int repair_file(const struct staging *how, const struct round_step *step, struct err *e)
{
    SCOPED(file_place) place = {0};
    int rc = file_place_open(&place, how->d->parent, how->d->name.ptr, step->entry.path);
    const struct place at = {how, step, place.name, place.dir, -1};

    if (rc != 0 || unlinkat(place.dir, place.name, 0) != 0)
        return cannot_write(&at, rc != 0 ? -rc : errno, e);
    if (create(&at, step, e) != 0)
        return e->code;
    return file_tree_sync(place.dir) ? 0 : cannot_write(&at, errno, e);
}

int stage_repair(struct destination *d, const struct round_survey *survey, struct err *e)
{
    const struct round_plan *plan = &survey->plan;
    const struct staging how = {.d = d, .plan = plan};
    SCOPED(observation) seen = {0};

    destination_keep_late_edits(d, survey, d->parent);

    int rc = observation_make(&seen, &(struct observer){.dir = d->parent, .path = d->path.ptr},
                              &plan->input, e);

    for (const struct observed_file *f = path_table_top(&seen.files); rc == 0 && f != NULL;
         f = path_entry_next(f)) {
        const struct round_step *step = plan_find(plan, f->entry.path);

        if (step != NULL && is_unchanged_file(step) &&
            file_tree_is_same(&f->status, &step->found->status) && !is_as_planned(f, step))
            rc = repair_file(&how, step, e);
    }
    return rc;
}
