/* The dry run of a delivery: see delivery.h. */
#include "deliver/destination/delivery_priv.h"

/* Whether the directory, or one around it, keeps other users out, now or after the change. */
static bool is_in_private_directory(const struct round_step *s)
{
    for (s = path_entry_parent(s); s != NULL; s = path_entry_parent(s)) {
        bool gets_mode = S_ISDIR(s->type) && !s->inherits && !s->is_shared_directory;

        if ((S_ISDIR(plan_found_type(s)) && (s->found->status.stx_mode & S_IXOTH) == 0) ||
            (gets_mode && (s->rights.mode & S_IXOTH) == 0))
            return true;
    }
    return false;
}

/* The file in place counts too, because its key may have been deleted or opened. */
static json_t *find_closed(const struct round_plan *plan)
{
    const struct plan_input *in = &plan->input;
    json_t *closed = json_object();

    files_access_add_closed(closed, in->rules.access, in->content, in->rules.name, false);
    for (const struct round_step *s = plan_top(plan); s != NULL; s = path_entry_next(s)) {
        bool was_file = S_ISREG(plan_found_type(s)), is_file = S_ISREG(s->type);

        if ((was_file && (s->found->status.stx_mode & S_IROTH) == 0) ||
            (is_file && !s->inherits && (s->rights.mode & S_IROTH) == 0) ||
            ((was_file || is_file) && is_in_private_directory(s)))
            CP_ASSERT(json_object_set_new_nocheck(closed, s->entry.path.ptr, json_true()) == 0);
    }
    return closed;
}

/* It shows what a single pull would do, so all edits are replaced. */
static enum exit_status preview(struct delivery *d, const struct tree_node *content,
                                struct delivery_preview *out, struct err *e)
{
    struct destination *at = &d->destination;
    struct plan_input input = destination_plan_input(at, PLAN_DELIVER, NULL, 0);
    SCOPED(before) closed = {0};
    SCOPED(round_survey) survey = {0};
    const struct round_plan *plan = &survey.plan;

    if (at->work >= 0) /* it only tells which new files are private */
        (void)!before_read_closed(&closed, destination_state(at), content, &(struct err){0});
    input.content = content;
    input.closed = &closed;
    input.rules.keeps_edits = false;
    if (destination_survey(at, &input, NULL, &survey, e) != 0)
        return EXIT_ARGUMENTS;
    destination_list_taken(at, plan);
    plan_list_added(plan, &d->added);
    delivery_name_added(d, true);
    plan_describe_rights(plan, d->settings->dest, &out->rights);
    out->closed = find_closed(plan);
    out->differs = plan->differs;
    if (plan->differs && delivery_check_includes(d, plan, e) != 0)
        return EXIT_COMMAND;
    return destination_read_files(at, plan, true, &out->before, e) == 0 ? EXIT_FINE
                                                                        : EXIT_ARGUMENTS;
}

enum exit_status delivery_preview(const struct delivery_settings *settings,
                                  const struct tree_node *content, struct span closed_value,
                                  struct delivery_preview *out, struct err *e)
{
    struct delivery d = {.settings = settings};
    enum exit_status status = EXIT_ARGUMENTS;

    if (delivery_check_dest(settings->dest, content, e) == 0 &&
        destination_open_to_read(&d.destination, settings, e) == 0 &&
        delivery_check_options(&d, content, e) == 0 &&
        delivery_check_closing(&d, content, closed_value, e) == 0)
        status = preview(&d, content, out, e);
    delivery_close(&d);
    return status;
}

void delivery_preview_fini(struct delivery_preview *preview)
{
    inputs_free(preview->before);
    buf_fini(&preview->rights);
    json_decref(preview->closed);
}
