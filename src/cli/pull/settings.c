/* The command line of pull, checked. */
#include "cli/pull/settings.h"

#include "base/clock.h"
#include "base/json/jsonw.h"
#include "base/mem.h"
#include "base/num.h"
#include "cli/common/fetch_tree.h"
#include "cli/common/go_text.h"
#include "cli/tree/key_path.h"

#include <grp.h>
#include <pwd.h>
#include <stdlib.h>

#define TIME_MAX_S 86400

int pull_settings_time(const struct opts *o, const char *name, int64_t *ms, struct err *e)
{
    const char *text = opts_get(o, name)->text;
    struct buf duration = {0};
    int64_t ns = 0;

    if (text == NULL)
        text = "0";
    buf_printf(&duration, "%s%s", text, text[strspn(text, "0123456789.")] == '\0' ? "s" : "");

    bool is_valid = text_duration(buf_cstr(&duration), &ns);

    buf_fini(&duration);
    if (!is_valid || ns < 0 || ns > TIME_MAX_S * NS_PER_S)
        return err_set(e, ERR_USAGE, "--%s must be from 0 to %d seconds", name, TIME_MAX_S);
    *ms = (ns + NS_PER_MS - 1) / NS_PER_MS;
    return 0;
}

/* `known` is the id that belongs to `name`, if there is one. */
static int read_id(const char *kind, const char *name, const id_t *known, id_t *out, struct err *e)
{
    uint64_t number = 0;

    if (known == NULL && (!num_u64(span_of(name), &number) || number >= (id_t)-1))
        return err_set(e, ERR_USAGE, "--owner: there is no %s \"%s\"", kind, name);
    *out = known != NULL ? *known : (id_t)number;
    return 0;
}

static int read_owner(const char *text, struct files_access *out, struct err *e)
{
    char *group = mem_strdup(text);
    char *user = strsep(&group, ":");
    int rc = 0;

    out->has_user = user[0] != '\0';
    out->has_group = group != NULL;
    if (out->has_user) {
        const struct passwd *entry = getpwnam(user);

        rc = read_id("user", user, entry != NULL ? &entry->pw_uid : NULL, &out->user, e);
    }
    if (rc == 0 && group != NULL) {
        const struct group *entry = getgrnam(group);

        rc = read_id("group", group, entry != NULL ? &entry->gr_gid : NULL, &out->group, e);
    }
    mem_free(user);
    return rc;
}

static int read_mode(const char *text, struct files_access *out, struct err *e)
{
    unsigned long mode = strtoul(text, NULL, 8);

    out->has_mode = text[0] != '\0';
    out->mode = (mode_t)mode;
    if (out->has_mode &&
        (text[strspn(text, "01234567")] != '\0' || mode < S_IRUSR || mode > ACCESSPERMS))
        return err_set(e, ERR_USAGE, "--mode must be an octal number from 400 to 777");
    return 0;
}

static int read_format(const char *text, struct pull_settings *out, struct err *e)
{
    if (text[0] != '\0' && out->render != NULL)
        return err_set(e, ERR_USAGE, "--format and --render exclude each other");
    if (strcmp(text, "json") == 0 || out->render != NULL)
        out->format = PULL_JSON;
    else if (strcmp(text, "env") == 0)
        out->format = PULL_ENV;
    else if (text[0] != '\0')
        return err_set(e, ERR_USAGE, "--format must be json or env");
    if (out->upcase && out->format != PULL_ENV)
        return err_set(e, ERR_USAGE, "--upcase needs --format env");
    if (out->prints && out->format == PULL_FILES)
        return err_set(e, ERR_USAGE,
                       "- needs --format or --render; `copse get --raw` prints one value");
    return 0;
}

static int check_combinations(const struct opts *o, const struct pull_settings *s, struct err *e)
{
    static const char *const need_file[] = {"watch", "check", "reload", "report", "owner", "mode"};

    /* An unset shell variable must not turn a check off. */
    for (size_t i = 0; i < o->count; i++) {
        if (o->values[i].text != NULL && o->values[i].text[0] == '\0')
            return err_set(e, ERR_USAGE, "--%s is empty", o->defs[i].name);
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
    *out = (struct pull_settings){
        .key = o->args[0],
        .dest = o->args[1],
        .render = opts_get(o, "render")->text,
        .check = opts_get(o, "check")->text,
        .reload = opts_get(o, "reload")->text,
        .report = opts_get(o, "report")->text,
        .prints = strcmp(o->args[1], "-") == 0,
        .watch = opts_flag(o, "watch"),
        .upcase = opts_flag(o, "upcase"),
        .allow_empty = opts_flag(o, "allow-empty"),
    };
    if (check_combinations(o, out, e) != 0 || read_format(opts_text(o, "format"), out, e) != 0 ||
        read_owner(opts_text(o, "owner"), &out->access, e) != 0 ||
        read_mode(opts_text(o, "mode"), &out->access, e) != 0 ||
        pull_settings_time(o, "interval", &out->interval_ms, e) != 0 ||
        pull_settings_time(o, "command-timeout", &out->command_timeout_ms, e) != 0)
        return ERR_USAGE;
    return out->report != NULL ? check_report(out, e) : 0;
}
