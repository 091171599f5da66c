/* The part of a plan that gives each file its mode, its owner and its base: see plan.h. */
#include "base/hash.h"
#include "client/terminal/preview.h"
#include "deliver/destination/plan_priv.h"
#include "deliver/files/files.h"

#include <unistd.h>

/* What the patterns of --mode and --owner are compared with. */
static struct span name_for_options(const struct round_plan *plan, const struct round_step *s)
{
    return s->entry.depth > 0 ? s->entry.path : span_of(plan->input.rules.name);
}

/* The mode that the options give to the file or directory of a key, or 0. */
static mode_t mode_of_options(const struct round_plan *plan, const struct round_step *s)
{
    const struct files_access *access = plan->input.rules.access;

    return s->key->is_dir ? access->mode : files_access_mode(access, name_for_options(plan, s));
}

/* The permissions of group and others that the key or the options rule out. */
static mode_t forbidden_bits(const struct round_plan *plan, const struct round_step *s)
{
    if (s->key == NULL)
        return 0;

    mode_t asked = mode_of_options(plan, s);

    return asked != 0 ? (S_IRWXG | S_IRWXO) & ~asked : files_closed_bits(s->key);
}

/* ---- bases ---- */

/* A key that becomes closed, or a new --mode, must reach an edited file too. The destination itself
 * does not change with its keys. */
struct base plan_base_of_key(const struct round_plan *plan, const struct round_step *s)
{
    const struct plan_rules *rules = &plan->input.rules;

    if (s->key == NULL)
        return (struct base){0};
    if (s->key->is_dir)
        return (struct base){.rest = s->entry.depth > 0 ? content_hash(s->key) | 1 : 1,
                             .index = rules->index};

    const struct files_owner owner = files_access_owner(rules->access, name_for_options(plan, s));
    const uint64_t rest[] = {s->key->mode & KEY_EFFECTS, mode_of_options(plan, s),
                             owner.has_user ? owner.user : UINT64_MAX,
                             owner.has_group ? owner.group : UINT64_MAX};
    bool is_summed = s->found != NULL && s->found->has_key_bytes;

    return (struct base){
        .sum = is_summed ? s->found->sum : ledger_sum(s->entry.path, S_IFREG, s->key->value),
        .rest = hash_keyed((const uint64_t[]){0, 0}, span_make(rest, sizeof(rest))) | 1,
        .index = rules->index};
}

/* A file that exists never gains a permission to write from pull, unless --mode gives it. Nor can
 * pull take one away from a directory that is not its own. */
void plan_complete_base(const struct round_plan *plan, struct round_step *s)
{
    const struct base old = s->known.base;

    if (s->key == NULL || s->restores)
        return;
    if (base_is_same(old, s->base) && old.index != 0)
        s->base.index = old.index;
    if (s->is_shared_directory || (s->entry.depth == 0 && plan->top_stays))
        s->base.writable = BASE_WRITE_BITS;
    else if (plan_found_type(s) == s->type && base_has_type(old, s->type) &&
             mode_of_options(plan, s) == 0)
        s->base.writable = old.writable;
    else if (s->action == PLAN_SAME)
        s->base.writable = s->rights.mode & BASE_WRITE_BITS;
    else
        s->measures_writable = s->action == PLAN_WRITE;
}

/* ---- rights ---- */

mode_t plan_close_edit(const struct round_plan *plan, const struct round_step *s, mode_t mode)
{
    mode_t forbidden = s->base.sum != 0 ? forbidden_bits(plan, s) : 0;

    if ((mode & forbidden) == 0)
        return mode;
    return mode & ~forbidden & ~(BASE_WRITE_BITS & ~s->base.writable);
}

/* An added permission to write lasts as other edits do, but keeps no file more open than its key or
 * --mode allow. */
static mode_t lost_bits(const struct round_plan *plan, const struct round_step *s)
{
    bool lasts = plan->input.rules.keeps_edits && base_is_same(s->known.base, s->base) &&
                 (s->found->status.stx_mode & forbidden_bits(plan, s)) == 0;

    return lasts ? 0 : s->added_bits;
}

/* Our copy of a shared directory only has to pass on its group and its default ACL. */
static struct files_rights rights_for_shared(const struct round_plan *plan,
                                             struct files_rights rights)
{
    bool gives_group = (rights.mode & S_ISGID) != 0 &&
                       (files_group_is_ours(rights.group) ||
                        (rights.group != 0 && rights.group == plan->input.rules.stage_group));

    rights.mode = S_IRWXU | (gives_group ? S_ISGID : 0);
    rights.user = geteuid();
    rights.group = gives_group ? rights.group : getegid();
    rights.acl = (struct buf){0};
    return rights;
}

/* A top directory of another user, such as a volume of a container, stays as it is. So does one
 * around the state, if no copy could get its group. */
static bool is_foreign_top(const struct round_plan *plan, const struct observed_file *top)
{
    const struct plan_rules *rules = &plan->input.rules;

    if (rules->ignored.state != NULL && (top->rights.mode & S_ISGID) == 0 &&
        !files_group_is_ours(top->rights.group))
        return true;
    return !files_rights_are_ours(top->rights.user) &&
           (!rules->access->owner.has_user || file_tree_is_mount(&top->status));
}

/* Returns the rights that a file had before a failed change, through its link, or while it was
 * private. Otherwise NULL. */
static const struct files_rights *earlier_rights(const struct round_plan *plan,
                                                 const struct round_step *s)
{
    const struct before *closed = plan->input.closed;
    const struct saved_file *saved = s->saved;

    if (s->entry.depth == 0 && plan->top_stays)
        return NULL;
    if (saved != NULL && saved->has_rights && saved->type == s->type)
        return &saved->rights;
    if (plan_found_type(s) == s->type)
        return NULL;
    if (S_ISLNK(plan_found_type(s)) && s->found->rights.mode != 0)
        return &s->found->rights;
    saved = closed != NULL ? path_table_find(&closed->files, s->entry.path) : NULL;
    return saved != NULL && saved->has_rights && saved->type == s->type ? &saved->rights : NULL;
}

/* Only root can give a file away. That must not keep the content from returning. */
static void take_earlier_rights(struct files_rights *rights, struct files_rights earlier)
{
    earlier.label = rights->label;
    if (!files_rights_are_ours(earlier.user))
        earlier.user = rights->user;
    if (!files_group_is_ours(earlier.group))
        earlier.group = rights->group;
    *rights = earlier;
}

/* A volume gives its group, whatever the modes are. */
static struct files_rights rights_for_new(const struct round_plan *plan)
{
    const struct round_step *top = plan_top(plan);
    struct files_rights rights = {
        .mode = S_IRWXU, .user = geteuid(), .group = FILES_INHERITED_GROUP};

    if (plan->top_stays && (top->found->status.stx_mode & S_ISGID) != 0)
        rights.group = top->rights.group;
    return rights;
}

/* A directory that goes back to others, as after a failed adoption, gets nothing from the options.
 */
static bool is_given_back(const struct round_plan *plan, const struct round_step *s)
{
    const struct plan_rules *rules = &plan->input.rules;

    return rules->purpose == PLAN_GO_BACK && S_ISDIR(s->type) && s->saved != NULL &&
           (!rules->has_succeeded || s->known.takeover == TAKEOVER_ACCEPTED);
}

static void apply_key_and_options(const struct round_plan *plan, struct round_step *s)
{
    const struct plan_input *in = &plan->input;

    if (s->restores || is_given_back(plan, s)) {
        if (S_ISREG(s->type))
            s->rights.mode = plan_close_edit(plan, s, s->rights.mode);
        return;
    }
    if (S_ISREG(s->type) && s->known.is_program && (s->key->mode & KEY_EXECUTABLE) == 0)
        s->rights.mode &= ~(mode_t)(S_IXUSR | S_IXGRP | S_IXOTH);
    s->rights =
        files_access_apply(in->rules.access, in->content, s->key, in->rules.name, s->rights, false);
}

bool plan_choose_rights(struct round_plan *plan, struct round_step *s)
{
    bool replaces = plan_found_type(s) == s->type, is_foreign = false;

    if (s->is_shared_directory) {
        s->rights = rights_for_shared(plan, s->found->rights);
        return true;
    }
    if (s->entry.depth == 0 && replaces && S_ISDIR(s->type)) {
        is_foreign = is_foreign_top(plan, s->found);
        plan->top_stays = is_foreign || file_tree_is_mount(&s->found->status);
    }
    s->rights = replaces ? s->found->rights : rights_for_new(plan);
    if (replaces)
        s->rights.mode &= ~lost_bits(plan, s);
    if (is_foreign) { /* our copy of it only has to pass on its group */
        s->rights.user = geteuid();
        s->rights.mode |= S_IRWXU;
        s->rights.group = group_member(s->rights.group) != 0 ? s->rights.group : getegid();
    }

    const struct files_rights *earlier = earlier_rights(plan, s);

    if (earlier != NULL)
        take_earlier_rights(&s->rights, *earlier);
    s->inherits = !replaces && earlier == NULL && !s->restores;
    if (!s->inherits)
        apply_key_and_options(plan, s);
    return replaces &&
           (is_foreign || S_ISLNK(s->type) || files_rights_equal(&s->found->rights, &s->rights));
}

/* ---- what follows from them ---- */

void plan_describe_rights(const struct round_plan *plan, const char *dest, struct buf *out)
{
    for (const struct round_step *s = plan_top(plan); s != NULL; s = path_entry_next(s)) {
        if (s->action != PLAN_WRITE || plan_found_type(s) != s->type || S_ISLNK(s->type) ||
            files_rights_equal(&s->found->rights, &s->rights))
            continue;

        const struct files_rights *is = &s->found->rights, *wanted = &s->rights;
        bool needs_slash = s->entry.depth > 0 && !span_ends(span_of(dest), SPAN("/"));

        buf_printf(out, "%s%s", dest, needs_slash ? "/" : "");
        preview_text(out, s->entry.path);
        buf_char(out, ':');
        if (is->mode != wanted->mode)
            buf_printf(out, " mode %o -> %o", is->mode, wanted->mode);
        if (is->user != wanted->user || is->group != wanted->group)
            buf_printf(out, " owner %u:%u -> %u:%u", is->user, is->group, wanted->user,
                       wanted->group);
        if (!span_eq(buf_as_span(&is->acl), buf_as_span(&wanted->acl)) ||
            !span_eq(buf_as_span(&is->default_acl), buf_as_span(&wanted->default_acl)))
            buf_lit(out, " another ACL");
        buf_char(out, '\n');
    }
}

bool plan_loses_group(const struct round_plan *plan)
{
    if (plan->input.rules.access->owner.has_group)
        return false;
    for (const struct round_step *s = plan_top(plan); s != NULL; s = path_entry_next(s)) {
        bool stays = s->is_shared_directory || (s->entry.depth == 0 && plan->top_stays);

        if (stays && (s->found->status.stx_mode & S_ISGID) != 0 &&
            s->rights.group != s->found->status.stx_gid)
            return true;
    }
    return false;
}
