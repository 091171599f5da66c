/* Decides what a round does with each path: see plan.h. */
#include "deliver/destination/plan_priv.h"
#include "deliver/files/files.h"

#include <errno.h>

struct planner {
    struct round_plan *plan;
    const struct plan_rules *rules;
    bool keeps_edits;
    int rc; /* of the first obstacle */
    struct err *e;
};

/* What becomes of the directory around a path. */
enum parent {
    PARENT_WRITTEN,
    PARENT_UNWANTED, /* it stays only if something in it does */
    PARENT_REPLACED, /* by a file, so all that is in it must go */
};

static void decide(struct planner *p, struct round_step *s, enum parent parent);

static void decide_children(struct planner *p, struct round_step *s, enum parent parent)
{
    for (struct round_step *child = path_entry_child(s); child != NULL;
         child = path_entry_sibling(child))
        decide(p, child, parent);
}

/* ---- what is known ---- */

static struct round_step *add_step(struct round_plan *plan, struct span path)
{
    return path_table_add(&plan->steps, path, sizeof(struct round_step));
}

static void gather(struct round_plan *plan, const struct observation *seen)
{
    const struct plan_input *in = &plan->input;

    add_step(plan, SPAN(""));
    for (size_t i = 0; in->content != NULL && i < in->content->count; i++)
        add_step(plan, content_path(in->content, &in->content[i]))->key = &in->content[i];
    for (const struct observed_file *f = path_table_top(&seen->files); f != NULL;
         f = path_entry_next(f))
        add_step(plan, f->entry.path)->found = f;
    for (const struct ledger_entry *l = path_table_top(&in->ledger->entries); l != NULL;
         l = path_entry_next(l))
        add_step(plan, l->entry.path)->known = l->facts;
    for (const struct saved_file *f = in->before != NULL ? path_table_top(&in->before->files)
                                                         : NULL;
         f != NULL; f = path_entry_next(f))
        add_step(plan, f->entry.path)->saved = f;
}

static bool has_bytes(const struct round_step *s)
{
    return S_ISREG(plan_found_type(s)) || S_ISLNK(plan_found_type(s));
}

static bool is_ours(const struct planner *p, const struct round_step *s)
{
    bool is_dir = S_ISDIR(plan_found_type(s));

    if (s->found == NULL)
        return false;
    if (s->entry.depth == 0)
        return !(is_dir && p->rules->is_shared);
    return s->known.owner == OWNER_PULL ||
           (s->known.owner == OWNER_SHARED && is_dir && !p->rules->is_shared);
}

/* If all files are gone, as in a new volume, that is no edit. */
static bool has_own_files(const struct planner *p)
{
    const struct round_step *s = plan_top(p->plan);

    while (s != NULL && !(has_bytes(s) && is_ours(p, s) &&
                          !ignored_by_options(&p->rules->ignored, s->entry.path)))
        s = path_entry_next(s);
    return s != NULL;
}

static bool holds_own_path(const struct round_step *s)
{
    const struct round_step *child = path_entry_child(s);

    while (child != NULL && (child->found == NULL || child->known.owner == OWNER_OTHERS))
        child = path_entry_sibling(child);
    return child != NULL;
}

/* After a crash, a path can hold what pull has written for a later base, also of the other type.
 * The destination itself can only be edited as a file. */
static bool is_edited(const struct round_step *s)
{
    const struct base base = s->known.base;

    if (base_is_none(base) || (s->found != NULL && s->found->has_own_bytes))
        return false;
    if (s->entry.depth == 0)
        return base.sum != 0 && has_bytes(s);
    if (s->found == NULL)
        return S_ISDIR(plan_found_type(path_entry_parent(s)));
    if (s->known.owner == OWNER_OTHERS)
        return false;
    return !S_ISDIR(plan_found_type(s)) || (base.sum != 0 && !holds_own_path(s));
}

static bool was_empty(const struct planner *p, const struct round_step *s)
{
    if (!S_ISDIR(plan_found_type(s)) || s->entry.depth == 0 || p->rules->is_shared)
        return false;
    if (!s->is_ours && !s->found->inside.has_files)
        return true;
    return ledger_has_sum(p->plan->input.ledger, ledger_sum_of_empty(s->entry.path));
}

static void interpret(const struct planner *p, struct round_step *s)
{
    s->is_ours = is_ours(p, s);
    s->is_edited = is_edited(s);
    s->was_empty = was_empty(p, s);
    if (s->is_ours && base_has_type(s->known.base, plan_found_type(s)))
        s->added_bits = s->found->status.stx_mode & BASE_WRITE_BITS & ~s->known.base.writable;
}

/* ---- edits ---- */

static bool edit_stays(const struct planner *p, const struct round_step *s)
{
    if (!s->is_edited || p->rules->purpose == PLAN_INSPECT)
        return s->is_edited;
    /* The failed change has not altered this key, so the edit is the saved one, or a newer one. */
    if (s->restores && base_is_same(s->known.base, s->base))
        return true;
    return p->keeps_edits && base_is_same(s->known.base, plan_base_of_key(p->plan, s));
}

static void keep_edit(struct planner *p, struct round_step *s)
{
    const struct round_step *end = path_entry_after(s);

    for (struct round_step *below = path_entry_next(s); below != end;
         below = path_entry_next(below)) {
        below->action = PLAN_KEEP_EDIT;
        below->base = below->known.base;
        below->owner = below->key != NULL ? OWNER_PULL : below->known.owner;
    }
    s->action = PLAN_KEEP_EDIT;
    s->restores = false;
    s->type = 0;
    if (S_ISREG(plan_found_type(s)))
        s->rights.mode = plan_close_edit(p->plan, s, s->found->status.stx_mode & ALLPERMS);
    p->plan->has_edits = p->plan->leaves_files = true;
}

/* ---- the target ---- */

/* Only live data can have changed the key since. The saved files have the edit as their key. */
static bool has_newer_key(const struct round_step *s)
{
    return s->base.sum != 0 && s->saved->base.sum != 0 && s->base.sum != s->saved->base.sum &&
           s->base.sum != s->saved->sum;
}

/* A version that follows a failed one gets back only what its own keys would have left alone. */
static bool restores(const struct planner *p, const struct round_step *s)
{
    bool goes_back = p->rules->purpose == PLAN_GO_BACK;

    if (s->saved == NULL || !p->plan->input.before->has_edits || (!goes_back && p->rules->adopts))
        return false;
    if (s->saved->is_edit)
        return goes_back ? !has_newer_key(s) : base_is_same(s->saved->base, s->base);
    if (!S_ISDIR(s->saved->type) || s->entry.depth == 0)
        return false;
    if (s->key != NULL)
        return goes_back && !s->key->is_dir;
    return s->saved->holds_others || (goes_back && s->known.takeover == TAKEOVER_ACCEPTED);
}

static void choose_target(const struct planner *p, struct round_step *s, enum parent parent)
{
    s->base = plan_base_of_key(p->plan, s);
    s->restores = parent == PARENT_WRITTEN && restores(p, s);
    if (s->restores) {
        s->type = s->saved->type;
        s->bytes = s->saved->bytes;
        s->base = s->saved->is_edit ? s->saved->base : s->base;
    } else if (parent == PARENT_WRITTEN && s->key != NULL) {
        s->type = s->key->is_dir ? S_IFDIR : S_IFREG;
        s->bytes = s->key->value;
    }
    s->owner = s->key != NULL || !base_is_none(s->base) ? OWNER_PULL : OWNER_OTHERS;
}

/* ---- the files of others ---- */

static void refuse(struct planner *p, struct round_step *s)
{
    s->action = PLAN_LEAVE;
    s->is_refused = p->plan->refuses = true;
}

static bool is_ignored(const struct planner *p, const struct round_step *s)
{
    return ignored_has(&p->rules->ignored, s->entry.path.ptr) || s->found->inside.is_all_ignored;
}

static void leave(struct planner *p, struct round_step *s)
{
    bool is_dir = S_ISDIR(plan_found_type(s));

    s->action = PLAN_LEAVE;
    s->owner = OWNER_OTHERS;
    s->base = (struct base){0};
    s->restores = false;
    s->type = 0;
    p->plan->leaves_files = true;
    if (is_dir && (s->entry.depth == 0 || s->known.owner == OWNER_SHARED || s->was_empty))
        decide_children(p, s, PARENT_UNWANTED);
    else /* git cannot hold a directory without files, so such a one is no sign of a mistake */
        s->is_added = !is_ignored(p, s) && (!is_dir || s->found->inside.has_files);
}

static bool take(struct planner *p, struct round_step *s)
{
    s->is_ours = s->is_taken = p->plan->takes = true;
    return true;
}

static bool can_be_replaced(const struct planner *p, const struct round_step *s)
{
    const struct observed_file *found = s->found;
    bool is_reserved = found->inside.is_all_ignored && found->inside.is_empty;

    if (p->rules->others == OTHERS_REFUSED_IF_NEEDED ||
        (p->rules->others == OTHERS_ALL_REFUSED && !is_reserved))
        return false;
    return observed_can_be_copied(found) && (is_reserved || !found->inside.is_all_ignored) &&
           (s->type != 0 || !is_ignored(p, s));
}

/* Returns true if pull goes on with the path, as with one of its own. */
static bool decide_on_others(struct planner *p, struct round_step *s, enum parent parent)
{
    bool merges = S_ISDIR(s->type) && S_ISDIR(plan_found_type(s));
    bool is_back = s->restores && s->saved->is_edit && base_is_none(s->base);
    bool refuses_all = p->rules->others == OTHERS_ALL_REFUSED && !is_ignored(p, s);

    if (merges && p->rules->is_shared) {
        s->is_shared_directory = true;
        s->owner = OWNER_SHARED;
        return true;
    }
    if (!merges && !is_back && (s->type != 0 || parent == PARENT_REPLACED)) {
        if (can_be_replaced(p, s))
            return take(p, s);
        refuse(p, s);
    } else if (refuses_all) {
        refuse(p, s);
    } else if (merges || s->found->is_adoptable) {
        return take(p, s);
    } else {
        leave(p, s);
    }
    return false;
}

/* ---- the files of pull ---- */

/* Why the file in place cannot be replaced, or NULL. */
static const char *obstacle(const struct planner *p, const struct round_step *s)
{
    const struct tree_node *content = p->plan->input.content;
    const mode_t type = plan_found_type(s);
    bool is_top = s->entry.depth == 0;

    if (S_ISLNK(type)) /* where pull has written a file, it is an edit */
        return !is_top || (!p->rules->is_first && content != NULL && !content->is_dir)
                   ? NULL
                   : "is a symbolic link, which pull does not replace";
    if (!S_ISDIR(type) && !S_ISREG(type))
        return "is a special file, which pull does not replace";
    if (file_tree_is_mount(&s->found->status) && (!S_ISDIR(type) || !is_top))
        return "is a mount point; " PLAN_NOT_REPLACEABLE;
    if (is_top && content != NULL && S_ISDIR(type) != content->is_dir)
        return S_ISDIR(type)
                   ? "is a directory, but the content is one file; name a file in it, or move the "
                     "directory away"
                   : "is a file, but the key is a directory; to write its keys as one file, add "
                     "--format json. If push has split your file into these keys, push it again "
                     "with --format raw";
    return s->found->is_forbidden && type == s->type ? strerror(EACCES) : NULL;
}

static bool has_target_bytes(const struct round_step *s)
{
    if (!has_bytes(s) || plan_found_type(s) != s->type)
        return false;
    return s->restores ? s->found->sum == s->saved->sum : s->found->has_key_bytes;
}

static void choose_action(struct planner *p, struct round_step *s)
{
    if (s->type == 0) {
        s->action = s->found != NULL ? PLAN_REMOVE : PLAN_NOTHING;
    } else {
        bool has_rights = plan_choose_rights(p->plan, s);

        s->action =
            has_rights && (S_ISDIR(s->type) || has_target_bytes(s)) ? PLAN_SAME : PLAN_WRITE;
    }
    if (has_bytes(s) && s->is_taken)
        s->needs_copy = p->rules->adopts || !has_target_bytes(s);
    else if (has_bytes(s))
        s->needs_copy = !s->found->has_own_bytes && !has_target_bytes(s);
    plan_complete_base(p->plan, s);
    if (s->restores && s->action == PLAN_SAME && !S_ISDIR(s->type))
        keep_edit(p, s);
    else if (s->restores || (s->rights.mode & s->added_bits) != 0)
        p->plan->has_edits = true;
}

/* A directory without a key may have to stay after all. */
static void reconsider_removal(struct planner *p, struct round_step *s)
{
    bool is_staged = s->was_empty && !s->restores, holds_files = false;

    for (const struct round_step *child = path_entry_child(s); child != NULL;
         child = path_entry_sibling(child)) {
        is_staged = is_staged || plan_stages(child);
        holds_files = holds_files || (child->found != NULL && child->action != PLAN_REMOVE);
    }
    if (!is_staged && !holds_files)
        return;
    s->action = is_staged ? PLAN_SAME : PLAN_LEAVE;
    s->type = is_staged ? S_IFDIR : 0;
    s->rights = s->found->rights;
    s->owner = s->was_empty && s->key == NULL ? OWNER_OTHERS : OWNER_PULL;
    p->plan->leaves_files = p->plan->leaves_files || holds_files;
}

static void decide_on_own(struct planner *p, struct round_step *s, enum parent parent)
{
    const char *problem = s->found != NULL ? obstacle(p, s) : NULL;

    if (problem != NULL) {
        if (p->rc == 0)
            p->rc = s->entry.depth > 0 ? content_refuse(s->entry.path, problem, p->e)
                                       : err_set(p->e, ERR_USAGE, "%s", problem);
        return;
    }
    choose_action(p, s);
    if (S_ISDIR(s->type)) {
        decide_children(p, s, PARENT_WRITTEN);
    } else if (s->type != 0 || parent == PARENT_REPLACED) {
        decide_children(p, s, PARENT_REPLACED);
    } else {
        decide_children(p, s, PARENT_UNWANTED);
        if (S_ISDIR(plan_found_type(s)))
            reconsider_removal(p, s);
    }
}

/* ---- each path ---- */

static void decide(struct planner *p, struct round_step *s, enum parent parent)
{
    /* A way back can be older than the option that excludes one of its files. */
    if (ignored_by_options(&p->rules->ignored, s->entry.path)) {
        s->action = s->found != NULL ? PLAN_LEAVE : PLAN_NOTHING;
        p->plan->leaves_files = p->plan->leaves_files || s->found != NULL;
        if (s->found != NULL && parent == PARENT_REPLACED)
            refuse(p, s);
        return;
    }
    interpret(p, s);
    choose_target(p, s, parent);
    if ((parent == PARENT_WRITTEN || p->rules->purpose == PLAN_INSPECT) && edit_stays(p, s)) {
        s->base = s->known.base;
        s->owner = s->known.owner == OWNER_SHARED ? OWNER_SHARED : OWNER_PULL;
        keep_edit(p, s);
    } else if (s->found != NULL && !s->is_ours && !decide_on_others(p, s, parent)) {
        return;
    } else if (p->rules->purpose == PLAN_INSPECT) {
        decide_children(p, s, PARENT_WRITTEN);
    } else {
        decide_on_own(p, s, parent);
    }
}

int round_plan_make(struct round_plan *out, const struct plan_input *input,
                    const struct observation *seen, struct err *e)
{
    struct planner p = {.plan = out, .rules = &input->rules, .e = e};

    *out = (struct round_plan){.input = *input};
    if (input->content != NULL && files_check_names(input->content, e) != 0)
        return e->code;
    gather(out, seen);
    p.keeps_edits = input->rules.keeps_edits && has_own_files(&p);
    decide(&p, plan_top(out), PARENT_WRITTEN);
    for (const struct round_step *s = plan_top(out); s != NULL; s = path_entry_next(s))
        out->differs = out->differs || s->action == PLAN_WRITE || s->action == PLAN_REMOVE;
    return p.rc;
}

bool plan_is_same(const struct round_plan *a, const struct round_plan *b)
{
    const struct round_step *x = plan_top(a), *y = plan_top(b);

    for (; x != NULL && y != NULL; x = path_entry_next(x), y = path_entry_next(y)) {
        if (!span_eq(x->entry.path, y->entry.path) || x->action != y->action ||
            !files_rights_equal(&x->rights, &y->rights))
            return false;
    }
    return x == y;
}

void plan_list_added(const struct round_plan *plan, struct buf *out)
{
    buf_clear(out);
    for (const struct round_step *s = plan_top(plan); s != NULL; s = path_entry_next(s)) {
        if (s->is_added)
            buf_add(out, s->entry.path.ptr, s->entry.path.len + 1);
    }
}

void round_plan_fini(struct round_plan *plan)
{
    path_table_fini(&plan->steps);
}
