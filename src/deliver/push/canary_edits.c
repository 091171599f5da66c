/* Tells which edits by hand a change will end, and which stay on a named canary, as far as the
 * reports show that. */
#include "deliver/push/canary_priv.h"

#include "client/servers/reply.h"
#include "client/tree/key_path.h"
#include "deliver/report/key_set.h"

typedef bool ends_fn(const struct fleet *fleet, struct span key);

static bool ends_edit(const struct fleet *fleet, struct span key)
{
    return key_set_meets(fleet->touched, key);
}

/* An added file stays when a directory above it is only deleted. */
static bool ends_added_file(const struct fleet *fleet, struct span key)
{
    for (size_t i = 0; i < json_array_size(fleet->values); i++) {
        if (key_path_is_within(key, span_of(json_text(json_array_get(fleet->values, i)))))
            return true;
    }
    return false;
}

/* Whether `ends` holds for the key that an input has for `path`. */
static bool touches(const struct fleet *fleet, const struct report *report, const char *path,
                    ends_fn *ends)
{
    SCOPED(buf) key = {0};

    for (size_t i = 0; i < report_inputs_count(report); i++) {
        const char *input = report_input_at(report, i).key;

        buf_clear(&key);
        buf_span(&key, span_of(input));
        if (strcmp(path, ".") != 0)
            buf_printf(&key, "%s%s", strcmp(input, "/") != 0 ? "/" : "", path);
        if (ends(fleet, buf_as_span(&key)))
            return true;
    }
    return false;
}

static void add_path(struct report_files *files, const char *path)
{
    files->count++;
    if (files->paths_count < REPORT_PATHS_MAX)
        files->paths[files->paths_count++] = path;
}

/* Any key can change a rendered file. The results borrow the paths. */
static void sort_files(const struct fleet *fleet, const struct report *report,
                       const struct report_files *files, ends_fn *ends, struct report_files *ended,
                       struct report_files *staying)
{
    for (size_t i = 0; i < files->paths_count; i++) {
        bool is_ended = report->renders || touches(fleet, report, files->paths[i], ends);

        add_path(is_ended ? ended : staying, files->paths[i]);
    }
}

static bool is_named(const struct fleet *fleet, const struct fleet_machine *machine)
{
    for (size_t i = 0; i < fleet->pools_count; i++) {
        if (fleet->pools[i].kind == FLEET_BY_NAME && fleet->pools[i].members[0] == machine)
            return true;
    }
    return false;
}

/* push chooses a machine with edits last, but --canary-on takes the one that it is told to. */
static void warn_of_staying(struct buf *out, const struct fleet_machine *machine,
                            const struct report_files *staying)
{
    buf_printf(out,
               "Warning: the canary %s tries this change beside its local edits: ", machine->name);
    report_files_name(out, staying);
    buf_lit(out, ". The change may fail on machines without them\n");
}

void canary_warn_of_edits(struct buf *out, const struct fleet *fleet,
                          const struct fleet_machine *machine)
{
    const struct report *report = &machine->before;
    /* An earlier release names no file, and ends its edits at any change. */
    bool has_unnamed =
        report->edited.count > report->edited.paths_count ||
        (report->state == REPORT_EDITED && report->edited.count + report->added.count == 0);
    struct report_files ended = {0}, staying = {0};

    if (report_is_foreign(report, fleet->cluster))
        return;
    sort_files(fleet, report, &report->edited, ends_edit, &ended, &staying);
    if (!report->renders) /* a template seldom makes a file of that name */
        sort_files(fleet, report, &report->added, ends_added_file, &ended, &staying);
    if (staying.count > 0 && is_named(fleet, machine))
        warn_of_staying(out, machine, &staying);
    if (ended.count == 0 && !has_unnamed)
        return;

    /* A later layer may override the key that changes. */
    bool is_certain = ended.count > 0 && !report->renders && report_inputs_count(report) == 1;

    buf_printf(out, "Warning: this change %s replace what was edited by hand on %s",
               is_certain ? "will" : "may", machine->name);
    if (ended.count > 0) {
        buf_lit(out, ": ");
        report_files_name(out, &ended);
    }
    buf_lit(out, ". There, copse kept then has a copy\n");
}
