#include "cli/init/commands.h"

#include "base/mem.h"
#include "base/num.h"
#include "cli/init/certificates.h"
#include "cli/init/folder.h"
#include "cli/init/settings.h"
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
    struct member_list list;
    size_t known; /* members from earlier runs: they come first */
    struct authority authority;
    struct buf trusted; /* ca.pem */
    unsigned days;      /* of --days; 0 if it is not given */
    char root_hash[LIMIT_HASH_BYTES];
    struct buf steps;
};

/* Without --days, a certificate lasts as long as the one that it replaces. That of a new member
 * lasts as long as the first member's. */
static unsigned days_for(const struct init *in, size_t number)
{
    const struct planned_member *like = &in->list.members[number < in->known ? number : 0];
    struct buf certificate = {0};
    struct err ignored;
    unsigned days = in->days;

    if (days == 0 && folder_read(&in->folder, like->name, "cert.pem", &certificate, &ignored) == 0)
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

    for (size_t i = 0; i < in->list.n; i++)
        days = (unsigned)num_max(days, days_for(in, i));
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
        buf_printf(&in->steps, "%s/%s/ca.pem keeps an authority that %s/ca.pem lacks.\n",
                   in->folder.path, member, in->folder.path);
    buf_fini(&before);
    return rc == -ENOENT ? 0 : rc;
}

static int certify_member(struct init *in, size_t number, const struct buf *key,
                          enum file_kind kind, struct err *e)
{
    const struct planned_member *m = &in->list.members[number];
    int rc = plan_trusted(in, m->name, kind, e);

    if (rc != 0)
        return rc;
    return certificates_sign(&in->authority, m, &in->list.extra, key, days_for(in, number),
                             folder_plan(&in->folder, m->name, "cert.pem", kind), e);
}

static int plan_member(struct init *in, size_t number, struct err *e)
{
    const struct planned_member *m = &in->list.members[number];
    struct folder *f = &in->folder;
    struct buf key = {0};
    int rc = certificates_make_key(&key, e);

    folder_plan(f, m->name, "", FOLDER_PUBLIC);
    buf_span(folder_plan(f, m->name, "key.pem", FILE_SECRET), buf_as_span(&key));
    settings_member(folder_plan(f, m->name, "copse.yaml", FILE_SECRET), &in->list, number,
                    in->known > 0, in->root_hash);
    buf_lit(folder_plan(f, m->name, "service.env", FILE_PUBLIC), SETTINGS_SERVICE);
    if (rc == 0)
        rc = certify_member(in, number, &key, FILE_PUBLIC, e);
    buf_fini(&key);
    return rc;
}

/* The list is written last, so that it names only members whose files are there. */
static int plan_new_members(struct init *in, const char *password, struct err *e)
{
    int rc = 0;

    /* Only the password of the first run is known to be random, and gets the fast hash. */
    if (strlen(password) > LIMIT_PASSWORD_BYTES ||
        !secret_hash(span_of(password), in->known == 0, in->root_hash))
        return err_set(e, ERR_USAGE, "cannot hash root's password; it may have up to %d bytes",
                       LIMIT_PASSWORD_BYTES);
    for (size_t i = in->known; i < in->list.n && rc == 0; i++)
        rc = plan_member(in, i, e);
    member_list_write(folder_plan(&in->folder, "admin", "members", FILE_REPLACED), &in->list);
    return rc;
}

/* In an admin/env that exists, only the endpoints change: the user may have edited the rest. */
static int plan_shell(struct init *in, struct err *e)
{
    struct folder *f = &in->folder;
    char absolute[PATH_MAX];
    struct buf before = {0};

    if (realpath(f->path, absolute) == NULL)
        return err_sys(e, errno, "find %s", f->path);

    int rc = folder_read(f, "admin", "env", &before, e);

    if (rc == -ENOENT)
        settings_shell(folder_plan(f, "admin", "env", FILE_SECRET), &in->list, absolute);
    else
        settings_shell_update(folder_plan(f, "admin", "env", FILE_REPLACED_SECRET), &in->list,
                              buf_as_span(&before));
    buf_fini(&before);
    return rc == -ENOENT ? 0 : rc;
}

static int plan_cluster(struct init *in, struct err *e)
{
    struct folder *f = &in->folder;
    char *password = password_generate();
    int rc = certificates_make_key(&in->authority.key, e);

    folder_plan(f, "admin", "", FOLDER_SECRET);
    buf_span(folder_plan(f, "admin", "ca-key.pem", FILE_SECRET), buf_as_span(&in->authority.key));
    buf_printf(folder_plan(f, "admin", "password", FILE_SECRET), "%s\n", password);
    if (rc == 0)
        rc = plan_shell(in, e);
    if (rc == 0)
        rc = certify_authority(in, FILE_PUBLIC, e);
    if (rc == 0)
        rc = plan_new_members(in, password, e);
    settings_steps_found(&in->steps, &in->list, f->path);
    if (days_for(in, 0) > APPLE_DAYS_MAX)
        buf_printf(&in->steps,
                   "The certificates last %u days, which Apple's systems refuse. For such clients, "
                   "run init with --renew --days %d.\n",
                   days_for(in, 0), APPLE_DAYS_MAX);
    mem_free(password);
    return rc;
}

static int plan_addition(struct init *in, struct err *e)
{
    if (in->list.n == in->known)
        return err_set(e, ERR_USAGE,
                       "%s has these members already. Name a new one, or give --renew for new "
                       "certificates",
                       in->folder.path);
    if (in->authority.days_left <= 0)
        return err_set(e, ERR_USAGE, "%s/ca.pem is at its end. Run this with --renew first",
                       in->folder.path);

    struct buf path = {0}, why = {0};

    buf_printf(&path, "%s/admin/password", in->folder.path);

    char *password = password_read(buf_cstr(&path), &why);
    int rc = password != NULL ? plan_new_members(in, password, e)
                              : err_set(e, ERR_USAGE, "%s", buf_cstr(&why));

    if (rc == 0)
        rc = plan_shell(in, e);
    settings_steps_join(&in->steps, &in->list, in->known, in->folder.path);
    mem_free(password);
    buf_fini(&path);
    buf_fini(&why);
    return rc;
}

/* Keys stay. So each file is good by itself, and they can be copied in any order. */
static int plan_renewal(struct init *in, struct err *e)
{
    const struct authority *a = &in->authority;
    int rc = a->is_foreign ? 0 : certify_authority(in, FILE_REPLACED, e);

    for (size_t i = 0; i < in->list.n && rc == 0; i++) {
        struct buf key = {0};

        rc = folder_read(&in->folder, in->list.members[i].name, "key.pem", &key, e);
        if (rc == -ENOENT)
            err_add(e, ". Copy it back from the member, or delete its line in admin/members");
        if (rc == 0)
            rc = certify_member(in, i, &key, FILE_REPLACED, e);
        buf_fini(&key);
    }
    settings_steps_renew(&in->steps, &in->list, in->folder.path);
    buf_printf(&in->steps, "%s lasts %" PRId64 " more days.\n",
               a->is_foreign ? "The authority in ca.pem is your own, so init does not renew it. It"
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
    if (rc == 0 && member_list_read(&in->list, buf_as_span(&text), e) != 0)
        rc = err_wrap(e, "%s/admin/members", f->path);
    if (rc == 0 && in->list.n == 0)
        rc = err_set(e, ERR_USAGE, "%s/admin/members names no member", f->path);
    if (rc == 0)
        rc = folder_read(f, "admin", "ca-key.pem", &in->authority.key, e);
    if (rc == 0)
        rc = folder_read(f, ".", "ca.pem", &in->trusted, e);
    if (rc == 0)
        rc = certificates_find_authority(&in->authority, &in->trusted, e);
    if (rc == 0 && in->authority.is_foreign && in->authority.days_left <= 0)
        rc = err_set(e, ERR_USAGE,
                     "%s/ca.pem is at its end, and init renews only an authority that it has made. "
                     "Put a new certificate there",
                     f->path);
    in->known = in->list.n;
    buf_fini(&text);
    return rc;
}

/* Sets `changed` if the option differs from what an earlier run has kept. */
static int take_extra_hosts(struct init *in, const struct opts *o, bool *changed, struct err *e)
{
    struct extra_hosts given;

    if (!opts_get(o, "extra-hosts")->set)
        return 0;
    if (extra_hosts_read(&given, span_of(opts_text(o, "extra-hosts")), e) != 0)
        return err_wrap(e, "--extra-hosts");
    *changed = in->known > 0 && strcmp(given.text, in->list.extra.text) != 0;
    in->list.extra = given;
    if (*changed && !opts_flag(o, "renew"))
        return err_set(e, ERR_USAGE, "to change --extra-hosts for all members, give --renew");
    return 0;
}

static int plan(struct init *in, const struct opts *o, struct err *e)
{
    bool hosts_changed = false;
    int rc = in->folder.is_empty ? 0 : read_earlier_run(in, e);

    if (rc == 0)
        rc = take_extra_hosts(in, o, &hosts_changed, e);
    for (size_t i = 1; i < o->args_count && rc == 0; i++)
        rc = member_list_add(&in->list, span_of(o->args[i]), in->known, e);
    if (rc != 0)
        return rc;
    if (!opts_flag(o, "renew"))
        return in->known == 0 ? plan_cluster(in, e) : plan_addition(in, e);
    if (in->known == 0)
        return err_set(e, ERR_USAGE, "%s has no cluster to renew", in->folder.path);
    if (o->args_count > 1)
        return err_set(e, ERR_USAGE, "--renew is for all members; give only the directory");
    if (hosts_changed)
        member_list_write(folder_plan(&in->folder, "admin", "members", FILE_REPLACED), &in->list);
    return plan_renewal(in, e);
}

static void warn_of_list(const struct member_list *list)
{
    size_t local = 0;

    for (size_t i = 0; i < list->n; i++)
        local += planned_member_is_local(&list->members[i]);
    if (local > 0 && local < list->n)
        fprintf(stderr, "Warning: members on other machines cannot reach a loopback address.\n");
    if (list->n % 2 == 0)
        fprintf(stderr,
                "Warning: %zu members survive no more failures than %zu. Use an odd number.\n",
                list->n, list->n - 1);
}

static void print_outgrowing(const struct init *in)
{
    struct buf step = {0};

    settings_step_outgrow(&step, &in->list, in->folder.path);
    fputs(buf_cstr(&step), stderr);
    buf_fini(&step);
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
    if (rc == 0 && in->list.n > in->known)
        warn_of_list(&in->list);
    if (rc == 0 && in->known == 1 && in->list.n > 1 && !session_is_etcdctl(s))
        print_outgrowing(in);
    if (rc == 0)
        print_out(&in->steps);
    folder_close(&in->folder);
    buf_fini(&in->authority.key);
    buf_fini(&in->authority.certificate);
    buf_fini(&in->trusted);
    buf_fini(&in->steps);
    mem_free(in);
    return rc == 0 ? EXIT_FINE : session_fail_text(e.text, EXIT_ARGUMENTS);
}

static const struct opt_def init_defs[] = {
    {.name = "days",
     .kind = OPT_INT,
     .value_name = "n",
     .text = "how long the members' certificates last: as before, or else ten years. Apple's "
             "systems accept at most " TEXT(APPLE_DAYS_MAX)},
    {.name = "extra-hosts",
     .kind = OPT_TEXT,
     .value_name = "hosts",
     .text = "comma-separated names for the certificates of all members, such as a balancer's"},
    {.name = "renew", .kind = OPT_BOOL, .text = "replace the certificates in the directory"},
};

const struct ctl_command init_commands[] = {
    {"init", "write the certificates and settings of a secure cluster",
     "<dir> <name>=<host>[:<port>[:<peer-port>]][,<host>...]...",
     "Writes a folder for each member, and prints the next steps. It needs no network.\n"
     "   Run it again with another member to add that one. The port is 2379 by default, and the\n"
     "   peer port is the next one. Hosts after a comma go only into the certificate.\n\n"
     "   $ copse init prod m1=10.0.0.1 m2=10.0.0.2 m3=db3.example.com",
     DEFS(init_defs), .run = init_run},
    {0},
};
