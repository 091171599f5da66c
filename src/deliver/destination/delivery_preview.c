/* The dry run of a delivery: see delivery.h. */
#include "deliver/destination/delivery_priv.h"
#include "deliver/files/files_survey.h"

/* The file in place counts too, because its key may have been deleted or opened. */
static json_t *find_closed(const struct destination *at, const struct files *files)
{
    json_t *closed = json_object();
    struct file_walk w;

    files_access_add_closed(closed, files->access, files->content, files->name, false);
    file_walk_begin(&w, at->parent, at->name.ptr);
    while (spared_walk_next(&at->spared, &w)) {
        if (S_ISREG(w.status.stx_mode) && (w.status.stx_mode & S_IROTH) == 0)
            CP_ASSERT(json_object_set_new_nocheck(closed, w.path.ptr, json_true()) == 0);
    }
    (void)!file_walk_end(&w, 0, NULL); /* reading the files fails too */
    return closed;
}

enum exit_status delivery_preview(const struct delivery_settings *settings,
                                  const struct tree_node *content, struct span closed_value,
                                  struct delivery_preview *out, struct err *e)
{
    struct delivery d = {.settings = settings};
    const struct destination *at = &d.destination;
    SCOPED(files) files = {.content = content, .access = &settings->access, .spared = &at->spared};
    SCOPED(buf) taken = {0};
    enum exit_status status = EXIT_FINE;

    if (delivery_check_dest(settings->dest, content, e) != 0 ||
        destination_open_to_read(&d.destination, settings, e) != 0 ||
        delivery_check_options(&d, content, e) != 0 ||
        delivery_check_closing(&d, content, closed_value, e) != 0)
        status = EXIT_ARGUMENTS;
    d.destination.spared.shows_links = true;
    if (status == EXIT_FINE && destination_preview(&d.destination, &files, &taken, e) != 0)
        status = EXIT_ARGUMENTS;
    if (status == EXIT_FINE) {
        destination_list_taken(at, &taken);
        delivery_name_others(&d, true);
        files_describe_rights(&files, settings->dest, &out->rights);
        out->closed = find_closed(at, &files);
    }
    if (status == EXIT_FINE && files.differ && delivery_check_includes(&d, &files, e) != 0)
        status = EXIT_COMMAND;
    if (status == EXIT_FINE &&
        files_survey_read(at->parent, at->name.ptr, &at->spared, &out->before, e) != 0)
        status = EXIT_ARGUMENTS;
    out->differs = files.differ;
    delivery_close(&d);
    return status;
}

void delivery_preview_fini(struct delivery_preview *preview)
{
    inputs_free(preview->before);
    buf_fini(&preview->rights);
    json_decref(preview->closed);
}
