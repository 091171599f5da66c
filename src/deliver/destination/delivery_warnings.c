/* What a delivery warns of. A watching pull gives each warning only once. */
#include "deliver/destination/delivery_priv.h"

#include <stdio.h>

enum warning {
    WARN_BRACES,
    WARN_ONE_FILE,
    WARN_EXCLUDE,
    WARN_PATTERN,
    WARN_IN_PLACE,
    WARN_OWNER,
    WARN_STATE,
    WARN_GROUP,
};

static void warn_once(struct delivery *d, enum warning which, const char *text)
{
    if ((d->warned >> which & 1) == 0)
        fprintf(stderr, "Warning: %s: %s\n", d->settings->dest, text);
    d->warned |= 1U << which;
}

void delivery_name_some(struct buf *out, struct span paths)
{
    const struct report_files files = report_files_of(paths);

    report_files_name(out, &files);
}

static bool matches_a_file(const struct files_rule *rule, const struct files *files)
{
    const struct tree_node *top = files->content;

    for (const struct tree_node *node = top; node < top + top->count; node++) {
        struct span path = node == top ? span_of(files->name) : content_path(top, node);

        if (!node->is_dir && files_rule_matches(rule, path))
            return true;
    }
    return false;
}

void delivery_warn_of_options(struct delivery *d, const struct files *files)
{
    const struct delivery_settings *s = d->settings;
    SCOPED(buf) patterns = {0};

    if (files->content == NULL)
        return;
    /* A mount of the file goes stale now, so a script hears of it too. */
    if (s->in_place && !files->content->is_dir && (s->warns || files->differ))
        warn_once(d, WARN_ONE_FILE,
                  "--in-place does nothing for a single file, and a mount of the file keeps the "
                  "old content; mount its directory instead");
    if (s->exclude.count > 0 && !files->content->is_dir && (s->warns || files->differ))
        warn_once(d, WARN_EXCLUDE, "--exclude does nothing for a single file");
    if ((s->warns || files->differ) && destination_can_lose_state(&d->destination))
        warn_once(
            d, WARN_STATE,
            "is a mount point, and its state is outside. A new container would lose the state "
            "and refuse these files, so give the destination as --state-dir too");
    if (files->differ && destination_loses_group(&d->destination, files))
        warn_once(d, WARN_GROUP,
                  "files cannot get the group that their directory gives to new files; add this "
                  "user to that group");
    if (!s->warns)
        return;
    if (s->reload != NULL && strstr(s->reload, "{}") != NULL)
        warn_once(d, WARN_BRACES, "only --check replaces {}; in --reload, write the path itself");
    for (size_t i = 0; i < s->access.rules_count; i++) {
        const struct files_rule *rule = &s->access.rules[i];

        if (!matches_a_file(rule, files))
            buf_printf(&patterns, "%s%.*s", patterns.len > 0 ? ", " : "--mode: no file matches ",
                       (int)rule->pattern.len, rule->pattern.ptr);
    }
    if (patterns.len > 0)
        warn_once(d, WARN_PATTERN, buf_cstr(&patterns));
    buf_clear(&patterns);
    for (size_t i = 0; i < s->access.owners_count; i++) {
        const struct files_rule rule = {.pattern = s->access.owners[i].pattern};

        if (!matches_a_file(&rule, files))
            buf_printf(&patterns, "%s%.*s", patterns.len > 0 ? ", " : "--owner: no file matches ",
                       (int)rule.pattern.len, rule.pattern.ptr);
    }
    if (patterns.len > 0)
        warn_once(d, WARN_OWNER, buf_cstr(&patterns));
}

void delivery_warn_of_steps(struct delivery *d)
{
    SCOPED(buf) text = {0};

    buf_lit(&text, "the directory cannot be exchanged ");
    if (d->destination.unlinked.len > 0) {
        buf_lit(&text, "while it holds ");
        delivery_name_some(
            &text, span_make(buf_cstr(&d->destination.unlinked), d->destination.unlinked.len));
    } else {
        buf_lit(&text, "here");
    }
    buf_lit(&text, ", so its files are replaced one by one, as with --in-place");
    warn_once(d, WARN_IN_PLACE, buf_cstr(&text));
}

/* --shared expects them, except when a lost state may have left the file of a deleted key. */
void delivery_name_others(struct delivery *d, bool tells)
{
    SCOPED(buf) names = {0};

    if (!d->settings->is_shared || destination_adopts(&d->destination))
        delivery_name_some(&names, buf_as_span(&d->destination.others));
    if (tells && names.len > 0 && !span_eq(buf_as_span(&names), buf_as_span(&d->others)))
        fprintf(stderr, "Warning: %s: not written by pull, and left in place: %s\n",
                d->settings->dest, buf_cstr(&names));
    buf_clear(&d->others);
    buf_span(&d->others, buf_as_span(&names));
}
