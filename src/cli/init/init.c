#include "cli/init/commands.h"

#include "base/mem.h"
#include "base/num.h"
#include "cli/init/certificates.h"
#include "cli/init/folder.h"
#include "cli/init/inherit.h"
#include "cli/init/settings.h"
#include "cli/init/steps.h"
#include "client/common/password.h"
#include "client/common/print.h"
#include "data/auth/secret.h"

#include <errno.h>
#include <inttypes.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>

#define DEFAULT_DAYS 3653
#define DAYS_MAX     36525
#define TEXT(n)      TEXT_(n)
#define TEXT_(n)     #n

struct init {
    struct folder folder;
    struct planned_change change;
    struct buf record;               /* of the last change, in admin/members */
    struct planned_change *repeated; /* that change, if this run repeats it */
    struct authority authority;
    struct buf trusted; /* ca.pem */
    unsigned days;      /* of --days; 0 if it is not given */
    char root_hash[LIMIT_HASH_BYTES];
    struct buf steps;
};

/* Whether this file of the member is left from an earlier run. The name "" means its directory. */
static bool has_file(const struct init *in, const struct planned_member *m, const char *name)
{
    return member_list_find(&in->change.before, span_of(m->name)) != NULL &&
           folder_has(&in->folder, m->name, name);
}

/* Without --days, a certificate lasts as long as the one that it replaces. That of a new member
 * lasts as long as the first member's. */
static unsigned days_for(const struct init *in, const struct planned_member *m)
{
    const struct planned_member *like =
        has_file(in, m, "cert.pem") ? m : &in->change.before.members[0];
    struct buf certificate = {0};
    struct err ignored;
    unsigned days = in->days;

    if (days == 0 && in->change.before.n > 0 &&
        folder_read(&in->folder, like->name, "cert.pem", &certificate, &ignored) == 0)
        days = certificates_days(&certificate);
    buf_fini(&certificate);
    return days > 0 && days <= DAYS_MAX ? days : DEFAULT_DAYS;
}

/* Every client has a copy of ca.pem, so short lives are only for the members' certificates. */
static int certify_authority(struct init *in, enum file_kind kind, struct err *e)
{
    struct authority *a = &in->authority;
    struct buf before = in->trusted;
    unsigned days = DEFAULT_DAYS;

    for (size_t i = 0; i < in->change.after.n; i++)
        days = (unsigned)num_max(days, days_for(in, &in->change.after.members[i]));
    buf_clear(&a->certificate);

    int rc = certificates_make_authority(a, days, e);

    in->trusted = (struct buf){0};
    buf_span(&in->trusted, buf_as_span(&a->certificate));
    if (rc == 0 && before.len > 0)
        rc = certificates_keep_others(a, &before, &in->trusted, e);
    buf_span(folder_plan(&in->folder, ".", "ca.pem", kind), buf_as_span(&in->trusted));
    buf_fini(&before);
    return rc;
}

/* A member's ca.pem is a copy of the common one, with any authority that was added only there. */
static int plan_trusted(struct init *in, const char *member, enum file_kind kind, struct err *e)
{
    struct buf before = {0};
    struct buf *after = folder_plan(&in->folder, member, "ca.pem", kind);

    buf_span(after, buf_as_span(&in->authority.certificate));

    int rc = certificates_keep_others(&in->authority, &in->trusted, after, e);
    size_t common_bytes = after->len;

    if (rc == 0 && kind == FILE_REPLACED)
        rc = folder_read(&in->folder, member, "ca.pem", &before, e);
    if (rc == 0 && before.len > 0 &&
        certificates_keep_others(&in->authority, &before, after, e) != 0)
        rc = err_wrap(e, "%s/%s/ca.pem", in->folder.path, member);
    if (after->len > common_bytes)
        buf_printf(&in->steps, "%s/%s/ca.pem keeps a CA that %s/ca.pem lacks.\n", in->folder.path,
                   member, in->folder.path);
    buf_fini(&before);
    return rc == -ENOENT ? 0 : rc;
}

/* A member that runs in its directory loads the new certificate at once, but must be reachable at
 * its old address until the cluster knows of the move. Returns a string for mem_free. */
static char *more_hosts_of(const struct planned_change *c, const struct planned_member *m)
{
    if (c->kind == CHANGE_MOVE && strcmp(c->subject->at.host, m->at.host) != 0)
        return mem_printf("%s,%s", c->subject->at.host, c->after.extra.text);
    return mem_strdup(c->after.extra.text);
}

/* A member keeps its key, so each file is good by itself, and they can be copied in any order.
 * A missing key is made anew, except in a renewal, whose steps do not copy the key to the host. */
static int certify_member(struct init *in, const struct planned_member *m, struct err *e)
{
    struct folder *f = &in->folder;
    struct buf key = {0};
    char *more_hosts = more_hosts_of(&in->change, m);
    enum file_kind kind = has_file(in, m, "") ? FILE_REPLACED : FILE_PUBLIC;
    bool keeps_key = in->change.kind == CHANGE_RENEW || has_file(in, m, "key.pem");
    int rc =
        keeps_key ? folder_read(f, m->name, "key.pem", &key, e) : certificates_make_key(&key, e);

    if (rc == -ENOENT)
        err_add(e, ". Copy it back from the member. If that is gone, run init with --remove");
    if (!keeps_key)
        buf_span(folder_plan(f, m->name, "key.pem", FILE_SECRET), buf_as_span(&key));
    if (rc == 0)
        rc = plan_trusted(in, m->name, kind, e);
    if (rc == 0)
        rc = certificates_sign(&in->authority, m, more_hosts, &key, days_for(in, m),
                               folder_plan(f, m->name, "cert.pem", kind), e);
    mem_free(more_hosts);
    buf_fini(&key);
    return rc;
}

/* Only the password of the first run is known to be random, and gets the fast hash. */
static int hash_password(struct init *in, const char *password, struct err *e)
{
    if (strlen(password) > LIMIT_PASSWORD_BYTES ||
        !secret_hash(span_of(password), in->change.before.n == 0, in->root_hash))
        return err_set(e, ERR_USAGE, "cannot hash root's password; it may have up to %d bytes",
                       LIMIT_PASSWORD_BYTES);
    return 0;
}

static int hash_saved_password(struct init *in, struct err *e)
{
    struct buf why = {0};
    char *path = mem_printf("%s/admin/password", in->folder.path);
    char *password = password_read(path, &why);
    int rc = password != NULL ? hash_password(in, password, e)
                              : err_set(e, ERR_USAGE, "%s", buf_cstr(&why));

    mem_free(password);
    mem_free(path);
    buf_fini(&why);
    return rc;
}

/* Reads the text of a member's copse.yaml. Call settings_yaml_fini in any case. */
static int read_yaml(const struct init *in, const char *member, const struct buf *text,
                     struct settings_yaml *yaml, struct err *e)
{
    char *path = mem_printf("%s/%s/copse.yaml", in->folder.path, member);
    int rc = settings_yaml_read(yaml, path, buf_as_span(text), e);

    if (rc == 0 && yaml->n == 0)
        rc = err_set(e, ERR_USAGE, "%s has no settings", path);
    if (rc != 0)
        err_add(e, ". Correct the file, or copy it back from the member");
    mem_free(path);
    return rc;
}

/* Edits leave a text alone that cannot be read, so this check after them also finds the user's
 * mistakes. */
static int check_edited(const struct init *in, const char *member, const struct buf *text,
                        struct err *e)
{
    struct settings_yaml yaml;
    int rc = read_yaml(in, member, text, &yaml, e);

    settings_yaml_fini(&yaml);
    return rc;
}

/* Members whose copse.yaml the user has moved away are left out. */
static int inherit_from_others(struct init *in, const struct planned_member *m, struct buf *yaml,
                               struct err *e)
{
    const struct member_list *list = &in->change.before;
    struct sibling others[LIMIT_MEMBERS] = {0};
    size_t n = 0;
    int rc = 0;

    for (size_t i = 0; i < list->n && rc == 0; i++) {
        const struct planned_member *other = &list->members[i];
        struct buf text = {0};

        if (!has_file(in, other, "copse.yaml"))
            continue;
        others[n].member = other;
        rc = folder_read(&in->folder, other->name, "copse.yaml", &text, e);
        if (rc == 0)
            rc = read_yaml(in, other->name, &text, &others[n++].yaml, e);
        buf_fini(&text);
    }

    struct inheritance got = inherit_settings(yaml, m, others, rc == 0 ? n : 0);

    if (got.taken.len > 0)
        buf_printf(&in->steps,
                   "%s gets the settings that all other members share: %s\nIf these name files or "
                   "directories, its host needs them too.\n\n",
                   m->name, buf_cstr(&got.taken));
    if (got.differing.len > 0)
        buf_printf(&in->steps,
                   "Other members have their own values for these settings, so check them in "
                   "%s/%s/copse.yaml: %s\n\n",
                   in->folder.path, m->name, buf_cstr(&got.differing));
    buf_fini(&got.taken);
    buf_fini(&got.differing);
    while (n > 0)
        settings_yaml_fini(&others[--n].yaml);
    return rc;
}

/* Creates or updates the directory of this member of the new list. The user may have moved some of
 * its files to a host that is now lost. */
static int plan_member(struct init *in, size_t number, struct err *e)
{
    const struct planned_change *c = &in->change;
    const struct planned_member *m = &c->after.members[number];
    struct folder *f = &in->folder;
    bool lacks_yaml = !has_file(in, m, "copse.yaml");
    struct buf *yaml;

    if (!has_file(in, m, ""))
        folder_plan(f, m->name, "", FOLDER_PUBLIC);
    if (!has_file(in, m, "service.env"))
        buf_lit(folder_plan(f, m->name, "service.env", FILE_PUBLIC), SETTINGS_SERVICE);
    if (lacks_yaml) {
        if (in->root_hash[0] == '\0' && hash_saved_password(in, e) != 0)
            return e->code;
        yaml = folder_plan(f, m->name, "copse.yaml", FILE_SECRET);
        settings_member(yaml, m, in->root_hash);
    } else {
        yaml = folder_plan(f, m->name, "copse.yaml", FILE_REPLACED_SECRET);
        if (folder_read(f, m->name, "copse.yaml", yaml, e) != 0)
            return e->code;
    }
    if (lacks_yaml || change_is_new_address(c, m))
        settings_set_urls(yaml, m);
    settings_set_cluster(yaml, &c->after, number >= c->first_joining ? number + 1 : c->after.n,
                         c->before.n > 0);
    if (lacks_yaml && inherit_from_others(in, m, yaml, e) != 0)
        return e->code;
    if (check_edited(in, m->name, yaml, e) != 0)
        return e->code;
    /* The steps copy nothing to a survivor, so a new key here would not be the one that it has. */
    if (c->kind == CHANGE_REBUILD && number == 0 && !change_is_new_address(c, m))
        return 0;
    return certify_member(in, m, e);
}

/* With the settings of a single server, the first member would start a second cluster if it lost
 * its data. The user may have moved the file to that member's host. */
static int plan_outgrown_member(struct init *in, struct err *e)
{
    const struct member_list *list = &in->change.before;
    const char *name = list->members[0].name;
    struct buf yaml = {0};
    int rc = folder_read(&in->folder, name, "copse.yaml", &yaml, e);

    if (rc == 0) {
        settings_set_cluster(&yaml, list, list->n, true);
        rc = check_edited(in, name, &yaml, e);
        buf_span(folder_plan(&in->folder, name, "copse.yaml", FILE_REPLACED_SECRET),
                 buf_as_span(&yaml));
    }
    buf_fini(&yaml);
    return rc == -ENOENT ? 0 : rc;
}

static int plan_shell(struct init *in, struct err *e)
{
    struct folder *f = &in->folder;
    char absolute[PATH_MAX];

    if (realpath(f->path, absolute) == NULL)
        return err_sys(e, errno, "find %s", f->path);

    struct buf *env =
        folder_plan(f, "admin", "env", f->is_empty ? FILE_SECRET : FILE_REPLACED_SECRET);
    int rc = folder_read(f, "admin", "env", env, e);

    if (rc == -ENOENT)
        settings_shell(env, absolute);
    settings_set_endpoints(env, &in->change.after);
    return rc == -ENOENT ? 0 : rc;
}

static void plan_removals(struct init *in)
{
    static const char *const files[] = {"copse.yaml", "key.pem", "cert.pem", "ca.pem",
                                        "service.env"};
    const struct planned_change *c = &in->change;

    for (const struct planned_member *m = c->before.members; m < c->before.members + c->before.n;
         m++) {
        if (member_list_find(&c->after, span_of(m->name)) != NULL || !has_file(in, m, ""))
            continue;
        for (size_t i = 0; i < CP_COUNT(files); i++)
            folder_plan(&in->folder, m->name, files[i], FILE_REMOVED);
        folder_plan(&in->folder, m->name, "", FOLDER_REMOVED);
        buf_printf(&in->steps, "Deleted the key, certificates and settings of %s from %s.\n",
                   m->name, in->folder.path);
    }
}

static void plan_list(struct init *in)
{
    struct buf *text = folder_plan(&in->folder, "admin", "members", FILE_REPLACED);

    member_list_write(text, &in->change.after);
    if (in->repeated != NULL || in->change.kind == CHANGE_RENEW)
        buf_span(text, buf_as_span(&in->record));
    else
        change_write_record(text, &in->change);
    buf_char(text, '\n');
}

/* The list is written after the new files and before the removals, so that it names only members
 * whose files are there, and a run that has failed before then can be repeated. */
static int plan_members(struct init *in, struct err *e)
{
    const struct planned_change *c = &in->change;
    int rc = 0;

    for (size_t i = 0; i < c->after.n && rc == 0; i++)
        if (c->kind == CHANGE_REBUILD || i >= c->first_joining ||
            change_is_new_address(c, &c->after.members[i]))
            rc = plan_member(in, i, e);
    if (rc == 0 && c->cluster_exists && change_outgrows_one(c))
        rc = plan_outgrown_member(in, e);
    if (rc == 0)
        rc = plan_shell(in, e);
    plan_list(in);
    plan_removals(in);
    steps_write(&in->steps, in->repeated != NULL ? in->repeated : c, in->folder.path);
    return rc;
}

static int plan_cluster(struct init *in, struct err *e)
{
    struct folder *f = &in->folder;
    unsigned days = days_for(in, &in->change.after.members[0]);
    char *password = password_generate();
    int rc = certificates_make_key(&in->authority.key, e);

    folder_plan(f, "admin", "", FOLDER_SECRET);
    buf_span(folder_plan(f, "admin", "ca-key.pem", FILE_SECRET), buf_as_span(&in->authority.key));
    buf_printf(folder_plan(f, "admin", "password", FILE_SECRET), "%s\n", password);
    if (rc == 0)
        rc = hash_password(in, password, e);
    if (rc == 0)
        rc = certify_authority(in, FILE_PUBLIC, e);
    if (rc == 0)
        rc = plan_members(in, e);
    if (days > APPLE_DAYS_MAX)
        buf_printf(&in->steps,
                   "The certificates last %u days, which Apple's systems refuse. For such clients, "
                   "run init with --renew --days %d.\n",
                   days, APPLE_DAYS_MAX);
    mem_free(password);
    return rc;
}

static int plan_renewal(struct init *in, bool sets_hosts, struct err *e)
{
    const struct planned_change *c = &in->change;
    const struct authority *a = &in->authority;
    int rc = a->is_foreign ? 0 : certify_authority(in, FILE_REPLACED, e);

    if (sets_hosts)
        plan_list(in);
    for (size_t i = 0; i < c->after.n && rc == 0; i++)
        rc = certify_member(in, &c->after.members[i], e);
    steps_write(&in->steps, c, in->folder.path);
    buf_printf(&in->steps, "%s lasts %" PRId64 " more days.\n",
               a->is_foreign ? "The CA in ca.pem is your own, so init does not renew it. It"
                             : "Give clients the new ca.pem. The one that it replaces",
               a->days_left > 0 ? a->days_left : 0);
    return rc;
}

static int read_earlier_run(struct init *in, struct err *e)
{
    const struct folder *f = &in->folder;
    struct buf text = {0};
    int rc = folder_read(f, "admin", "members", &text, e);

    if (rc == -ENOENT || rc == -ENOTDIR)
        err_set(e, rc,
                "%s is not empty, and has no admin/members from an earlier init. Give a new "
                "directory",
                f->path);
    if (rc == 0 && member_list_read(&in->change.before, buf_as_span(&text), e) != 0)
        rc = err_wrap(e, "%s/admin/members", f->path);
    if (rc == 0 && in->change.before.n == 0)
        rc = err_set(e, ERR_USAGE, "%s/admin/members names no member", f->path);
    if (rc == 0)
        rc = folder_read(f, "admin", "ca-key.pem", &in->authority.key, e);
    if (rc == 0)
        rc = folder_read(f, ".", "ca.pem", &in->trusted, e);
    if (rc == 0)
        rc = certificates_find_authority(&in->authority, &in->trusted, e);
    if (rc == 0 && in->authority.is_foreign && in->authority.days_left <= 0)
        rc = err_set(
            e, ERR_USAGE,
            "%s/ca.pem has expired or expires today, and init renews only a CA that it has made. "
            "Put a new certificate there",
            f->path);
    buf_span(&in->record, change_find_record(buf_as_span(&text)));
    buf_fini(&text);
    return rc;
}

static int take_extra_hosts(struct planned_change *c, const struct opts *o, struct err *e)
{
    if (!opts_get(o, "extra-hosts")->set)
        return 0;
    if (extra_hosts_read(&c->after.extra, span_of(opts_text(o, "extra-hosts")), e) != 0)
        return err_wrap(e, "--extra-hosts");
    if (c->before.n > 0 && c->kind != CHANGE_RENEW &&
        strcmp(c->before.extra.text, c->after.extra.text) != 0)
        return err_set(e, ERR_USAGE, "to change --extra-hosts for all members, give --renew");
    return 0;
}

static int take_kind(struct planned_change *c, const struct opts *o, struct err *e)
{
    for (enum change_kind kind = CHANGE_ADD; kind < CHANGE_KINDS; kind++) {
        if (!opts_flag(o, change_options[kind]))
            continue;
        if (c->cluster_exists)
            return err_set(e, ERR_USAGE, "give either --%s or --%s", change_options[c->kind],
                           change_options[kind]);
        if (c->before.n == 0)
            return err_set(e, ERR_USAGE,
                           "%s has no cluster. --%s needs the directory of an earlier init",
                           o->args[0], change_options[kind]);
        c->kind = kind;
        c->cluster_exists = true;
    }
    if (c->kind == CHANGE_REMOVE && opts_get(o, "days")->set)
        return err_set(e, ERR_USAGE, "--remove makes no certificate, so leave out --days");
    return 0;
}

static int plan(struct init *in, const struct opts *o, struct err *e)
{
    struct planned_change *c = &in->change;
    int rc = in->folder.is_empty ? 0 : read_earlier_run(in, e);

    if (rc == 0)
        rc = take_kind(c, o, e);
    if (rc != 0)
        return rc;
    in->repeated = change_recall(c, buf_as_span(&in->record), o->args + 1, o->args_count - 1);
    rc = change_read(c, o->args + 1, o->args_count - 1, e);
    if (rc == 0)
        rc = take_extra_hosts(c, o, e);
    if (rc != 0)
        return rc;
    if (c->before.n == 0)
        return plan_cluster(in, e);
    if (c->kind == CHANGE_RENEW)
        return plan_renewal(in, o->args_count > 1 || opts_get(o, "extra-hosts")->set, e);
    if (c->kind == CHANGE_ADD && c->after.n == c->before.n)
        return err_set(e, ERR_USAGE,
                       "%s has these members already. Name a new one, or give --replace for one "
                       "that has lost its data, or --renew for new certificates",
                       in->folder.path);
    if (c->kind != CHANGE_REMOVE && in->authority.days_left <= 0)
        return err_set(e, ERR_USAGE,
                       "%s/ca.pem has expired or expires today. Run init with --renew first",
                       in->folder.path);
    return plan_members(in, e);
}

static void warn_of_list(const struct member_list *list)
{
    size_t local = 0;

    for (size_t i = 0; i < list->n; i++)
        local += planned_member_is_local(&list->members[i]);
    if (local > 0 && local < list->n)
        fprintf(stderr, "Warning: members on other machines cannot reach a loopback address.\n");
    if (list->n == 2)
        fprintf(stderr, "Warning: with 2 members, both must run. Use an odd number.\n");
    else if (list->n % 2 == 0)
        fprintf(stderr,
                "Warning: %zu members are no safer than %zu, because %zu must run. Use an odd "
                "number.\n",
                list->n, list->n - 1, list->n / 2 + 1);
}

/* For a user who has lost the output. The run still fails, and nothing goes to stdout, because a
 * script that ran the steps twice would set the data of a working member aside. */
static void remind_of_steps(const struct init *in)
{
    struct buf steps = {0};

    steps_write(&steps, in->repeated, in->folder.path);
    fprintf(stderr,
            "\nAn earlier run has made this change in %s, and printed the steps below.\n"
            "Skip those that you have done, or you may set the data of a working member aside.\n"
            "\n%s",
            in->folder.path, buf_cstr(&steps));
    buf_fini(&steps);
}

static enum exit_status init_run(struct session *s, const struct opts *o)
{
    int64_t days = opts_int(o, "days");

    session_ignore_unknown_output(s);
    if (o->args_count < (opts_flag(o, "renew") ? 1 : 2) || strchr(o->args[0], '=') != NULL)
        return session_refuse("Give a directory and the members: copse init DIR NAME=HOST...");
    if (opts_get(o, "days")->set && (days < 1 || days > DAYS_MAX))
        return session_refuse("--days takes 1 to " TEXT(DAYS_MAX));

    struct init *in = mem_zalloc(sizeof(*in));
    struct err e = {0};

    in->days = (unsigned)days;

    int rc = folder_open(&in->folder, o->args[0], &e);

    if (rc == 0)
        rc = plan(in, o, &e);
    if (rc == 0)
        rc = folder_write(&in->folder, &e);
    if (rc == 0 && in->change.kind != CHANGE_RENEW)
        warn_of_list(&in->change.after);
    if (rc == 0)
        print_out(&in->steps);

    enum exit_status status = rc == 0 ? EXIT_FINE : session_fail_text(e.text, EXIT_ARGUMENTS);

    /* A replacement or a rebuild may be repeated, so it has failed for another reason. */
    if (rc != 0 && in->repeated != NULL && in->change.kind != CHANGE_REPLACE &&
        in->change.kind != CHANGE_REBUILD)
        remind_of_steps(in);
    folder_close(&in->folder);
    buf_fini(&in->record);
    mem_free(in->repeated);
    buf_fini(&in->authority.key);
    buf_fini(&in->authority.certificate);
    buf_fini(&in->trusted);
    buf_fini(&in->steps);
    mem_free(in);
    return status;
}

static const struct opt_def init_defs[] = {
    {.name = "days",
     .kind = OPT_INT,
     .value_name = "n",
     .text = "how long the members' certificates last (default: ten years, or as long as the old "
             "ones). Apple's systems accept at most " TEXT(APPLE_DAYS_MAX)},
    {.name = "extra-hosts",
     .kind = OPT_TEXT,
     .value_name = "hosts",
     .text = "comma-separated names for the certificates of all members, such as that of a load "
             "balancer"},
    {.name = "renew", .kind = OPT_BOOL, .text = "renew the certificates of all members"},
    {.name = "add", .kind = OPT_BOOL, .text = "add the named members to a running cluster"},
    {.name = "replace",
     .kind = OPT_BOOL,
     .text = "let the named member join again after it has lost its data"},
    {.name = "move",
     .kind = OPT_BOOL,
     .text = "give the named member a new address, and keep its data"},
    {.name = "remove", .kind = OPT_BOOL, .text = "delete the named member from the directory"},
    {.name = "rebuild",
     .kind = OPT_BOOL,
     .text = "after losing the majority: the first named member keeps its data, the others join "
             "it, and unnamed ones are removed"},
};

const struct ctl_command init_commands[] = {
    {"init", "write the certificates and settings of a secure cluster",
     "<dir> <name>=<host>[:<port>[:<peer-port>]][,<host>...]...",
     "Writes a directory for each member, and prints the commands to run next. It changes only\n"
     "   local files. Run it again to add or change a member. The port is 2379 by default, and\n"
     "   the peer port is the next one. Hosts after a comma go only into the certificate.",
     DEFS(init_defs), .run = init_run, .needs_no_server = true,
     .examples = {"init prod m1=10.0.0.1 m2=10.0.0.2 m3=db3.example.com",
                  "init prod --replace m3"}},
    {0},
};
