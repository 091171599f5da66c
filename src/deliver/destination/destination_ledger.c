/* Keeps the ledger right through a change: invariants 14 to 16 of destination.h. */
#include "deliver/destination/destination_priv.h"

#include <errno.h>

static struct ledger_entry *first_entry(const struct destination *d)
{
    return path_table_top(&d->ledger.entries);
}

int destination_store(struct destination *d, enum ledger_file file, struct err *e)
{
    return ledger_store(&d->ledger, destination_state(d), file, e);
}

int destination_read_ledger(struct destination *d, struct err *e)
{
    struct stat marks;

    /* A release without sums has written its marks after its files. */
    d->ledger.written_by = !destination_is_first(d) && fstat(d->marks_file, &marks) == 0
                               ? marks.st_mtim
                               : (struct timespec){0};
    return ledger_read(&d->ledger, destination_state(d), e);
}

/* Sets the mode with its type; 0 if the path is missing. */
static int find_mode(int dir, const char *top, struct span path, mode_t *out, struct err *e)
{
    struct statx status;
    int rc = file_tree_status_below(dir, top, path, &status);

    *out = status.stx_mode;
    return rc == 0 ? 0 : err_sys(e, -rc, "look at %s/%s", top, path.ptr);
}

/* ---- takeovers ---- */

static void change_takeovers(struct destination *d, enum ledger_takeover from,
                             enum ledger_takeover to)
{
    for (struct ledger_entry *at = first_entry(d); at != NULL; at = path_entry_next(at)) {
        if (at->facts.takeover == from)
            at->facts.takeover = to;
    }
}

/* Otherwise a later pull would remove the files that a failed adoption had put back. */
static int disown(struct destination *d, enum ledger_takeover takeover, struct err *e)
{
    for (struct ledger_entry *at = first_entry(d); at != NULL; at = path_entry_next(at)) {
        if (at->facts.takeover == takeover)
            at->facts = (struct ledger_facts){.is_program = at->facts.is_program};
    }
    if (destination_store(d, LEDGER_DELIVERED, e) != 0 ||
        destination_store(d, LEDGER_NAMES, e) != 0)
        return e->code;
    return destination_store(d, takeover == TAKEOVER_OPEN ? LEDGER_CLAIMED : LEDGER_TAKEN, e);
}

int destination_take_over(struct destination *d, const struct round_plan *plan, struct err *e)
{
    if (!plan->takes)
        return 0;
    for (const struct round_step *s = plan_top(plan); s != NULL; s = path_entry_next(s)) {
        if (s->is_taken)
            ledger_edit(&d->ledger, s->entry.path)->takeover = TAKEOVER_OPEN;
        if (s->is_ours)
            ledger_set_owner(&d->ledger, s->entry.path, OWNER_PULL);
    }
    if (destination_store(d, LEDGER_CLAIMED, e) != 0)
        return e->code;
    return destination_store(d, LEDGER_NAMES, e);
}

int destination_accept_takeovers(struct destination *d, const struct round_plan *plan,
                                 struct err *e)
{
    /* A proven version keeps what it takes, because nothing goes back from it. */
    bool is_final = plan->input.rules.purpose == PLAN_GO_BACK && plan->input.rules.has_succeeded;

    if (!plan->takes)
        return 0;
    change_takeovers(d, TAKEOVER_OPEN, is_final ? TAKEOVER_NONE : TAKEOVER_ACCEPTED);
    if (destination_store(d, LEDGER_TAKEN, e) != 0)
        return e->code;
    return destination_store(d, LEDGER_CLAIMED, e);
}

int destination_give_back(struct destination *d, struct err *e)
{
    if (d->ledger.stored[LEDGER_TAKEN] == 0)
        return 0;
    /* Without --reload, the mark of a reload stays, and would show an earlier delivery. */
    if (d->marks.index == 0 && destination_mark_reload(d, false, e) != 0)
        return e->code;
    return disown(d, TAKEOVER_ACCEPTED, e);
}

int destination_end_takeovers(struct destination *d, struct err *e)
{
    if (d->ledger.stored[LEDGER_TAKEN] == 0)
        return 0;
    change_takeovers(d, TAKEOVER_ACCEPTED, TAKEOVER_NONE);
    return destination_store(d, LEDGER_TAKEN, e);
}

/* ---- before a change ---- */

static void add_sum(struct buf *sums, uint64_t sum)
{
    buf_add(sums, &sum, sizeof(sum));
}

/* The bytes of an edit that returns must not become ours. */
static int store_sums(struct destination *d, const struct round_change *change, bool with_old,
                      struct err *e)
{
    SCOPED(buf) sums = {0};

    buf_span(&sums, buf_as_span(&change->checked_sums));
    for (const struct round_step *s = plan_top(&change->survey->plan); s != NULL;
         s = path_entry_next(s)) {
        const uint64_t new = plan_stages(s) && !s->restores ? s->base.sum : 0;
        bool stays = s->action == PLAN_LEAVE || (plan_stages(s) && S_ISDIR(s->type));

        if (new != 0)
            add_sum(&sums, new);
        if (with_old && s->is_ours && s->found->has_own_bytes && s->found->sum != new)
            add_sum(&sums, s->found->sum);
        if (s->was_empty && (with_old || stays))
            add_sum(&sums, ledger_sum_of_empty(s->entry.path));
    }
    ledger_set_sums(&d->ledger, &sums);
    return destination_store(d, LEDGER_SUMS, e);
}

int destination_note_change(struct destination *d, const struct round_change *change, struct err *e)
{
    for (const struct round_step *s = plan_top(&change->survey->plan); s != NULL;
         s = path_entry_next(s)) {
        const mode_t type = plan_found_type(s);

        /* No crash may leave an x that we do not know as ours. */
        if (s->action == PLAN_WRITE && !s->restores && (s->key->mode & KEY_EXECUTABLE) != 0 &&
            !(type == s->type && (s->found->status.stx_mode & S_IXUSR) != 0))
            ledger_edit(&d->ledger, s->entry.path)->is_program = true;
        if ((s->action == PLAN_WRITE || s->action == PLAN_REMOVE) && type != s->type &&
            s->entry.depth > 0 && base_has_type(s->known.base, type))
            ledger_edit(&d->ledger, s->entry.path)->is_leaving = true;
    }
    if (store_sums(d, change, true, e) != 0 || destination_store(d, LEDGER_PROGRAMS, e) != 0)
        return e->code;
    return destination_store(d, LEDGER_LEAVING, e);
}

void destination_add_names(struct destination *d, const struct round_plan *plan)
{
    for (const struct round_step *s = plan_top(plan); s != NULL; s = path_entry_next(s)) {
        if (plan_stages(s) && !s->is_shared_directory)
            ledger_set_owner(&d->ledger, s->entry.path, OWNER_PULL);
    }
}

/* ---- after it ---- */

static mode_t writable_in_place(const struct destination *d, struct span path)
{
    SCOPED(buf) whole = {0};
    struct statx status;

    destination_add_path(&whole, d, path);
    return file_tree_status(d->parent, buf_cstr(&whole), &status) == 0
               ? status.stx_mode & BASE_WRITE_BITS
               : 0;
}

int destination_note_delivery(struct destination *d, const struct round_change *change,
                              struct err *e)
{
    for (struct ledger_entry *at = first_entry(d); at != NULL; at = path_entry_next(at)) {
        at->facts.owner = OWNER_OTHERS;
        at->facts.base = (struct base){0};
    }
    for (const struct round_step *s = plan_top(&change->survey->plan); s != NULL;
         s = path_entry_next(s)) {
        if (s->owner == OWNER_OTHERS)
            continue;

        struct ledger_facts *facts = ledger_edit(&d->ledger, s->entry.path);

        facts->owner = s->entry.depth > 0 ? s->owner : OWNER_OTHERS;
        facts->base = s->base;
        if (s->measures_writable)
            facts->base.writable = writable_in_place(d, s->entry.path);
        facts->is_leaving = false;
    }
    if (destination_store(d, LEDGER_DELIVERED, e) != 0 || store_sums(d, change, false, e) != 0)
        return e->code;
    return destination_store(d, LEDGER_NAMES, e);
}

/* Also adds the directories around `path` that were not there before the change. */
static int add_arrived(struct destination *d, struct span path, struct err *e)
{
    for (struct ledger_entry *at = path_table_add(&d->ledger.entries, path, sizeof(*at));
         at->entry.depth > 0; at = path_entry_parent(at)) {
        mode_t old;

        if (find_mode(d->work, DESTINATION_OLD, at->entry.path, &old, e) != 0)
            return e->code;
        if (old == 0)
            ledger_set_owner(&d->ledger, at->entry.path, OWNER_PULL);
    }
    return 0;
}

/* The staged files show which of them are in place. */
int destination_find_arrived(struct destination *d, struct err *e)
{
    struct file_walk w;
    int rc = 0;

    file_walk_begin(&w, d->stage, d->name.ptr);
    while (rc == 0 && file_walk_next(&w)) {
        const struct span path = buf_as_span(&w.path);
        struct statx now;

        if (w.depth == 0 || ledger_get(&d->ledger, path).owner == OWNER_PULL)
            continue;
        rc = file_tree_status_below(d->parent, d->name.ptr, path, &now);
        if (rc != 0)
            rc = err_sys(e, -rc, "look at %s/%s", d->name.ptr, path.ptr);
        else if (mirror_has_written(&w.status, &now))
            rc = add_arrived(d, path, e);
    }
    return file_walk_end(&w, rc, e);
}

/* The bases are still those of the old content, so each path with a base keeps its name, also one
 * that was deleted by hand. A new directory stays ours if files of others have kept it in place. */
int destination_release_names(struct destination *d, struct err *e)
{
    for (struct ledger_entry *at = first_entry(d); at != NULL; at = path_entry_next(at)) {
        mode_t mode;

        if (at->facts.owner != OWNER_PULL || !base_is_none(at->facts.base))
            continue;
        if (find_mode(d->parent, d->name.ptr, at->entry.path, &mode, e) != 0)
            return e->code;
        if (mode == 0)
            at->facts.owner = OWNER_OTHERS;
    }
    return destination_store(d, LEDGER_NAMES, e);
}

/* A path that has left was removed by pull, which is no edit. An x that is gone may be set by hand
 * the next time. */
static int forget_what_is_gone(struct destination *d, struct ledger_entry *at, struct err *e)
{
    struct ledger_facts *facts = &at->facts;
    mode_t mode;

    if (find_mode(d->parent, d->name.ptr, at->entry.path, &mode, e) != 0)
        return e->code;
    if (facts->is_leaving && !S_ISLNK(mode) && !base_has_type(facts->base, mode))
        facts->base = (struct base){0};
    facts->is_leaving = false;
    facts->is_program = facts->is_program && S_ISREG(mode) && (mode & S_IXUSR) != 0;
    return 0;
}

int destination_tidy_ledger(struct destination *d, struct err *e)
{
    const uint64_t *stored = d->ledger.stored;

    if (stored[LEDGER_CLAIMED] != 0 && disown(d, TAKEOVER_OPEN, e) != 0)
        return e->code;
    if (stored[LEDGER_LEAVING] == 0 && stored[LEDGER_PROGRAMS] == 0)
        return 0;
    for (struct ledger_entry *at = first_entry(d); at != NULL; at = path_entry_next(at)) {
        if ((at->facts.is_leaving || at->facts.is_program) && forget_what_is_gone(d, at, e) != 0)
            return e->code;
    }
    if (destination_store(d, LEDGER_DELIVERED, e) != 0 ||
        destination_store(d, LEDGER_LEAVING, e) != 0)
        return e->code;
    return destination_store(d, LEDGER_PROGRAMS, e);
}

int destination_release_edits(struct destination *d, struct err *e)
{
    const struct plan_input input = destination_plan_input(d, PLAN_INSPECT, NULL, 0);
    SCOPED(round_survey) survey = {0};

    if (destination_read_ledger(d, e) != 0 || destination_survey(d, &input, NULL, &survey, e) != 0)
        return e->code;
    for (const struct round_step *s = plan_top(&survey.plan); s != NULL; s = path_entry_next(s)) {
        if (s->is_edited || s->added_bits != 0)
            ledger_edit(&d->ledger, s->entry.path)->base.rest = BASE_RELEASED;
    }
    return destination_store(d, LEDGER_DELIVERED, e);
}
