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

static bool matches_a_file(const struct files_rule *rule, const struct round_plan *plan)
{
    const struct tree_node *top = plan->input.content;

    for (const struct tree_node *node = top; node < top + top->count; node++) {
        struct span path = node == top ? span_of(plan->input.rules.name) : content_path(top, node);

        if (!node->is_dir && files_rule_matches(rule, path))
            return true;
    }
    return false;
}

void delivery_warn_of_options(struct delivery *d, const struct round_plan *plan)
{
    const struct delivery_settings *s = d->settings;
    const struct tree_node *content = plan->input.content;
    SCOPED(buf) patterns = {0};

    if (content == NULL)
        return;
    /* A mount of the file goes stale now, so a script hears of it too. */
    if (s->in_place && !content->is_dir && (s->warns || plan->differs))
        warn_once(d, WARN_ONE_FILE,
                  "--in-place does nothing for a single file, and a mount of the file keeps the "
                  "old content; mount its directory instead");
    if (s->exclude.count > 0 && !content->is_dir && (s->warns || plan->differs))
        warn_once(d, WARN_EXCLUDE, "--exclude does nothing for a single file");
    if ((s->warns || plan->differs) && destination_can_lose_state(&d->destination))
        warn_once(
            d, WARN_STATE,
            "is a mount point, and its state is outside. A new container would lose the state "
            "and refuse these files, so give the destination as --state-dir too");
    if (plan->differs && destination_loses_group(&d->destination, plan))
        warn_once(d, WARN_GROUP,
                  "files cannot get the group that their directory gives to new files; add this "
                  "user to that group");
    if (!s->warns)
        return;
    if (s->reload != NULL && strstr(s->reload, "{}") != NULL)
        warn_once(d, WARN_BRACES, "only --check replaces {}; in --reload, write the path itself");
    for (size_t i = 0; i < s->access.rules_count; i++) {
        const struct files_rule *rule = &s->access.rules[i];

        if (!matches_a_file(rule, plan))
            buf_printf(&patterns, "%s%.*s", patterns.len > 0 ? ", " : "--mode: no file matches ",
                       (int)rule->pattern.len, rule->pattern.ptr);
    }
    if (patterns.len > 0)
        warn_once(d, WARN_PATTERN, buf_cstr(&patterns));
    buf_clear(&patterns);
    for (size_t i = 0; i < s->access.owners_count; i++) {
        const struct files_rule rule = {.pattern = s->access.owners[i].pattern};

        if (!matches_a_file(&rule, plan))
            buf_printf(&patterns, "%s%.*s", patterns.len > 0 ? ", " : "--owner: no file matches ",
                       (int)rule.pattern.len, rule.pattern.ptr);
    }
    if (patterns.len > 0)
        warn_once(d, WARN_OWNER, buf_cstr(&patterns));
}

void delivery_warn_of_steps(struct delivery *d, const struct round_change *change)
{
    SCOPED(buf) text = {0};

    buf_lit(&text, "the directory cannot be exchanged ");
    if (change->unlinked.len > 0) {
        SCOPED(buf) path = {0};

        buf_span(&path, buf_as_span(&change->unlinked));
        buf_char(&path, '\0');
        buf_lit(&text, "while it holds ");
        delivery_name_some(&text, buf_as_span(&path));
    } else {
        buf_lit(&text, "here");
    }
    buf_lit(&text, ", so its files are replaced one by one, as with --in-place");
    warn_once(d, WARN_IN_PLACE, buf_cstr(&text));
}

/* --shared expects them, except when a lost state may have left the file of a deleted key. */
void delivery_name_added(struct delivery *d, bool tells)
{
    SCOPED(buf) names = {0};

    if (!d->settings->is_shared || (d->settings->adopts && destination_is_first(&d->destination)))
        delivery_name_some(&names, buf_as_span(&d->added));
    if (tells && names.len > 0 && !span_eq(buf_as_span(&names), buf_as_span(&d->named)))
        fprintf(stderr, "Warning: %s: not written by pull, and left in place: %s\n",
                d->settings->dest, buf_cstr(&names));
    buf_clear(&d->named);
    buf_span(&d->named, buf_as_span(&names));
}
