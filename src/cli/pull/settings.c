/* The command line of pull, checked. */
#include "cli/pull/settings.h"

#include "base/json/jsonw.h"
#include "cli/common/fetch_tree.h"
#include "cli/tree/key_path.h"

#define TIME_MAX_S 86400

static int check_combinations(const struct opts *o, const struct pull_settings *s, struct err *e)
{
    static const char *const need_file[] = {"watch", "check", "reload", "report", "owner", "mode"};

    /* An unset shell variable must not turn a check off. */
    for (size_t i = 0; i < o->count; i++) {
        if (o->values[i].text != NULL && o->values[i].text[0] == '\0')
            return err_set(e, ERR_USAGE, "--%s is empty", o->defs[i].name);
        if (o->defs[i].kind == OPT_TIME && o->values[i].number > TIME_MAX_S * NS_PER_S)
            return err_set(e, ERR_USAGE, "--%s must be from 0 to %d seconds", o->defs[i].name,
                           TIME_MAX_S);
    }
    for (size_t i = 0; s->prints && i < CP_COUNT(need_file); i++) {
        if (opts_get(o, need_file[i])->set)
            return err_set(e, ERR_USAGE, "--%s needs a file: - only prints, once", need_file[i]);
    }
    if (s->watch && opts_get(o, "at")->set)
        return err_set(e, ERR_USAGE, "--at and --watch exclude each other");
    if (!s->watch && opts_get(o, "interval")->set)
        return err_set(e, ERR_USAGE, "--interval needs --watch");
    return 0;
}

static int check_report(const struct pull_settings *s, struct err *e)
{
    struct buf key = {0}, report = {0};
    int rc = 0;

    fetch_tree_clean_key(s->key, &key);
    fetch_tree_clean_key(s->report, &report);
    if (span_eq(buf_as_span(&report), buf_as_span(&key)) ||
        key_path_is_below(buf_as_span(&report), buf_as_span(&key)))
        rc = err_set(e, ERR_USAGE,
                     "--report must be outside %s, or each report would start another round",
                     s->key);
    else if (!jsonw_is_utf8(buf_as_span(&report)))
        rc = err_set(e, ERR_USAGE, "--report must be UTF-8");
    buf_fini(&key);
    buf_fini(&report);
    return rc;
}

int pull_settings_read(const struct opts *o, struct pull_settings *out, struct err *e)
{
    if (o->args_count != 2 || o->args[0][0] == '\0' || o->args[1][0] == '\0')
        return err_set(e, ERR_USAGE, "give a key and a path: copse pull [options] KEY DEST");
    out->key = o->args[0];
    out->dest = o->args[1];
    out->report = opts_get(o, "report")->text;
    out->prints = strcmp(out->dest, "-") == 0;
    out->watch = opts_flag(o, "watch");
    out->interval_ms = opts_ms(o, "interval");
    if (check_combinations(o, out, e) != 0 ||
        recipe_read(o, out->key, out->prints, &out->recipe, e) != 0 ||
        delivery_settings_read(o, out->dest, out->recipe.decrypt != NULL, &out->delivery, e) != 0)
        return ERR_USAGE;
    return out->report != NULL ? check_report(out, e) : 0;
}
