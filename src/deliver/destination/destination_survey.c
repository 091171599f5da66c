/* Observes a destination, and plans by the rules that its settings and its state give. */
#include "deliver/destination/check_litter.h"
#include "deliver/destination/destination_priv.h"

#include <errno.h>

#define TOP_KEY "/files"

/* Only the first delivery refuses the files of others, or with --adopt takes them all. Its state is
 * empty, so it cannot tell a wrong directory, or the file of a revoked key, from a harmless one. A
 * pull that has dropped --shared refuses them too. */
static enum plan_others rule_for_others(const struct destination *d, enum plan_purpose purpose,
                                        bool adopts)
{
    if (purpose != PLAN_DELIVER)
        return OTHERS_REPLACED_IF_NEEDED;
    if (d->settings->is_shared)
        return adopts ? OTHERS_REPLACED_IF_NEEDED : OTHERS_REFUSED_IF_NEEDED;
    if (adopts)
        return OTHERS_ALL_ADOPTED;
    if (d->has_stale_source || (destination_is_first(d) && ledger_owns_nothing(&d->ledger) &&
                                !check_litter_is_all_there_is(d)))
        return OTHERS_ALL_REFUSED;
    return OTHERS_REPLACED_IF_NEEDED;
}

struct plan_input destination_plan_input(const struct destination *d, enum plan_purpose purpose,
                                         const struct before *before, uint64_t index)
{
    const struct delivery_settings *settings = d->settings;
    bool adopts = purpose == PLAN_DELIVER && settings->adopts && destination_is_first(d);
    bool restores_edits = purpose == PLAN_GO_BACK && before != NULL && before->has_edits;
    struct stat stage = {0};

    if (purpose != PLAN_INSPECT && d->stage >= 0)
        (void)fstat(d->stage, &stage); /* after a failure, new files get a warning */
    return (struct plan_input){
        .rules = {.purpose = purpose,
                  .others = rule_for_others(d, purpose, adopts),
                  .name = d->name.ptr,
                  .access = &settings->access,
                  .ignored = d->ignored,
                  .is_shared = settings->is_shared,
                  .keeps_edits = settings->watches || restores_edits,
                  .is_first = destination_is_first(d),
                  .adopts = adopts,
                  .has_succeeded = d->marks.index != 0,
                  .index = index,
                  .stage_group = (stage.st_mode & S_ISGID) != 0 ? stage.st_gid : 0},
        .ledger = &d->ledger,
        .before = before};
}

int destination_survey(struct destination *d, const struct plan_input *input,
                       const struct observation *earlier, struct round_survey *out, struct err *e)
{
    const struct observer how = {.dir = d->parent, .path = d->path.ptr, .earlier = earlier};

    if (observation_make(&out->seen, &how, input, e) != 0)
        return e->code;

    struct err why;
    int rc = round_plan_make(&out->plan, input, &out->seen, &why);

    if (input->rules.purpose != PLAN_INSPECT && destination_refuse(d, &out->plan, e) != 0)
        return e->code;
    return rc == 0 ? 0 : err_set(e, rc, "%s", why.text);
}

void round_survey_fini(struct round_survey *survey)
{
    round_plan_fini(&survey->plan);
    observation_fini(&survey->seen);
}

/* ---- the files in place as content ---- */

struct reading {
    const struct destination *d;
    bool is_for_diff;
    struct tree tree;
    size_t left_bytes;
};

/* Returns 0 or -errno. */
static int read_value(struct reading *r, const struct round_step *s, struct span *out)
{
    const mode_t type = plan_found_type(s);
    SCOPED(file_place) place = {0};
    SCOPED(buf) bytes = {0};
    int rc = 0;

    if (S_ISLNK(type))
        buf_lit(&bytes, "(a symbolic link to ");
    if (s->found->has_key_bytes)
        buf_span(&bytes, s->key->value);
    else if ((rc = file_place_open(&place, r->d->parent, r->d->name.ptr, s->entry.path)) == 0)
        rc = file_tree_read(place.dir, place.name, type, r->left_bytes, &bytes);
    if (S_ISLNK(type))
        buf_lit(&bytes, ")\n");
    if (rc != 0 || bytes.len > r->left_bytes)
        return rc != 0 ? rc : -EFBIG;
    if (bytes.len > 0)
        *out = text_store_keep(&r->tree.texts, buf_as_span(&bytes));
    r->left_bytes -= bytes.len;
    return 0;
}

static int refuse_to_read(const struct round_step *s, int rc, struct err *e)
{
    const char *problem =
        rc != 0 ? strerror(-rc) : "is a special file, to which pull cannot go back";

    if (rc == -EFBIG)
        return err_set(e, rc, "has more than %d MiB, which is too much to keep as a way back",
                       DESTINATION_READ_MAX_MIB);
    return s->entry.depth > 0 ? content_refuse(s->entry.path, problem, e)
                              : err_set(e, ERR_USAGE, "%s", problem);
}

static int read_step(struct reading *r, const struct round_step *s, struct err *e)
{
    const struct span start = s->entry.depth > 0 ? SPAN(TOP_KEY "/") : SPAN(TOP_KEY);
    const mode_t type = plan_found_type(s);
    struct tree_node node = {.is_dir = S_ISDIR(type)};
    bool leads_to_ours =
        s->entry.depth == 0 || s->is_shared_directory || s->known.owner == OWNER_SHARED;

    if (!(s->is_ours || (node.is_dir && leads_to_ours)) || (S_ISLNK(type) && !r->is_for_diff))
        return 0;
    if (!node.is_dir && !S_ISREG(type) && !S_ISLNK(type))
        return refuse_to_read(s, 0, e);

    int rc = node.is_dir ? 0 : read_value(r, s, &node.value);

    if (rc != 0)
        return refuse_to_read(s, rc, e);
    node.mode = s->known.is_program ? KEY_EXECUTABLE : 0; /* or going back would take its x away */
    node.key = span_make(text_store_add(&r->tree.texts, start, s->entry.path),
                         start.len + s->entry.path.len);
    tree_add_borrowed(&r->tree, &node);

    const size_t count = r->tree.count;

    for (const struct round_step *child = path_entry_child(s); rc == 0 && child != NULL;
         child = path_entry_sibling(child))
        rc = read_step(r, child, e);

    /* A diff would show it as removed. */
    bool stays = s->action == PLAN_LEAVE || (plan_stages(s) && S_ISDIR(s->type));
    bool is_leaf_key = s->key != NULL && s->key->count == 1;

    if (node.is_dir && s->entry.depth > 0 && r->tree.count == count &&
        (r->is_for_diff ? stays && !is_leaf_key : !s->is_ours))
        r->tree.count--;
    return rc;
}

int destination_read_files(const struct destination *d, const struct round_plan *plan,
                           bool is_for_diff, struct inputs **out, struct err *e)
{
    struct reading r = {
        .d = d, .is_for_diff = is_for_diff, .left_bytes = (size_t)DESTINATION_READ_MAX_MIB << 20};
    struct inputs *inputs = inputs_new(1);
    int rc = read_step(&r, plan_top(plan), e);

    if (rc == 0)
        rc = inputs_set(inputs, 0, SPAN(TOP_KEY), r.tree.nodes, r.tree.count, e);
    if (rc != 0)
        inputs_free(inputs);
    *out = rc == 0 ? inputs : NULL;
    tree_fini(&r.tree);
    return rc;
}
