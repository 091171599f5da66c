#include "cli/init/commands.h"

#include "base/mem.h"
#include "cli/common/password.h"
#include "cli/common/print.h"
#include "cli/init/certificates.h"
#include "cli/init/folder.h"
#include "cli/init/settings.h"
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

#define MEMBERS_HEAD "# For copse init. Delete the line of a member that you have removed.\n"

struct init {
    struct folder folder;
    struct member_list list;
    size_t known; /* members from earlier runs: they come first */
    struct authority authority;
    int64_t authority_days; /* that are left, if it is from an earlier run */
    unsigned days;          /* for new certificates */
    char root_hash[LIMIT_HASH_BYTES];
    struct buf steps;
};

/* Every client has a copy of ca.pem, so short lives are only for the members' certificates. */
static int certify_authority(struct init *in, enum file_kind kind, struct err *e)
{
    struct authority *a = &in->authority;

    buf_clear(&a->certificate);

    int rc = certificates_make_authority(a, in->days > DEFAULT_DAYS ? in->days : DEFAULT_DAYS, e);

    buf_span(folder_plan(&in->folder, ".", "ca.pem", kind), buf_as_span(&a->certificate));
    return rc;
}

static int certify_member(struct init *in, const struct planned_member *m, const struct buf *key,
                          enum file_kind kind, struct err *e)
{
    buf_span(folder_plan(&in->folder, m->name, "ca.pem", kind),
             buf_as_span(&in->authority.certificate));
    return certificates_sign(&in->authority, m, key, in->days,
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
        rc = certify_member(in, m, &key, FILE_PUBLIC, e);
    buf_fini(&key);
    return rc;
}

/* The list is written last, so that it names only members whose files are there. */
static int plan_new_members(struct init *in, const char *password, struct err *e)
{
    int rc = 0;

    if (strlen(password) > LIMIT_PASSWORD_BYTES || !secret_hash(span_of(password), in->root_hash))
        return err_set(e, ERR_USAGE, "cannot hash root's password; it may have up to %d bytes",
                       LIMIT_PASSWORD_BYTES);
    for (size_t i = in->known; i < in->list.n && rc == 0; i++)
        rc = plan_member(in, i, e);

    struct buf *text = folder_plan(&in->folder, "admin", "members", FILE_REPLACED);

    buf_lit(text, MEMBERS_HEAD);
    for (size_t i = 0; i < in->list.n; i++)
        planned_member_line(text, &in->list.members[i]);
    return rc;
}

static int plan_cluster(struct init *in, struct err *e)
{
    struct folder *f = &in->folder;
    char absolute[PATH_MAX];

    if (realpath(f->path, absolute) == NULL)
        return err_sys(e, errno, "find %s", f->path);

    char *password = password_generate();
    int rc = certificates_make_key(&in->authority.key, e);

    folder_plan(f, "admin", "", FOLDER_SECRET);
    buf_span(folder_plan(f, "admin", "ca-key.pem", FILE_SECRET), buf_as_span(&in->authority.key));
    buf_printf(folder_plan(f, "admin", "password", FILE_SECRET), "%s\n", password);
    settings_shell(folder_plan(f, "admin", "env", FILE_SECRET), &in->list, absolute);
    if (rc == 0)
        rc = certify_authority(in, FILE_PUBLIC, e);
    if (rc == 0)
        rc = plan_new_members(in, password, e);
    settings_steps_found(&in->steps, &in->list, f->path);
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
    if (in->authority_days <= 0)
        return err_set(e, ERR_USAGE, "%s/ca.pem is at its end. Run this with --renew first",
                       in->folder.path);

    struct buf path = {0}, why = {0};

    buf_printf(&path, "%s/admin/password", in->folder.path);

    char *password = password_read(buf_cstr(&path), &why);
    int rc = password != NULL ? plan_new_members(in, password, e)
                              : err_set(e, ERR_USAGE, "%s", buf_cstr(&why));

    settings_steps_join(&in->steps, &in->list, in->known, in->folder.path);
    mem_free(password);
    buf_fini(&path);
    buf_fini(&why);
    return rc;
}

/* Keys stay. So each file is good by itself, and they can be copied in any order. */
static int plan_renewal(struct init *in, struct err *e)
{
    int rc = certify_authority(in, FILE_REPLACED, e);

    for (size_t i = 0; i < in->list.n && rc == 0; i++) {
        const struct planned_member *m = &in->list.members[i];
        struct buf key = {0};

        rc = folder_read(&in->folder, m->name, "key.pem", &key, e);
        if (rc == -ENOENT)
            err_add(e, ". Copy it back from the member, or delete its line in admin/members");
        if (rc == 0)
            rc = certify_member(in, m, &key, FILE_REPLACED, e);
        buf_fini(&key);
    }
    settings_steps_renew(&in->steps, &in->list, in->folder.path);
    buf_printf(&in->steps,
               "Give clients the new ca.pem. The one that it replaces lasts %" PRId64
               " more days.\n",
               in->authority_days > 0 ? in->authority_days : 0);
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
        rc = folder_read(f, ".", "ca.pem", &in->authority.certificate, e);
    if (rc == 0)
        rc = certificates_check_authority(&in->authority, &in->authority_days, e);
    in->known = in->list.n;
    buf_fini(&text);
    return rc;
}

static int plan(struct init *in, const struct opts *o, struct err *e)
{
    int rc = in->folder.is_empty ? 0 : read_earlier_run(in, e);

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

static enum exit_status init_run(struct session *s CP_UNUSED, const struct opts *o)
{
    int64_t days = opts_int(o, "days");

    if (o->args_count < (opts_flag(o, "renew") ? 1 : 2) || strchr(o->args[0], '=') != NULL)
        return session_refuse("Give a directory and the members: copse init DIR NAME=HOST...");
    if (days < 1 || days > DAYS_MAX)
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
    if (rc == 0)
        print_out(&in->steps);
    folder_close(&in->folder);
    buf_fini(&in->authority.key);
    buf_fini(&in->authority.certificate);
    buf_fini(&in->steps);
    mem_free(in);
    return rc == 0 ? EXIT_FINE : session_fail_text(e.text, EXIT_ARGUMENTS);
}

static const struct opt_def init_defs[] = {
    {.name = "days",
     .kind = OPT_INT,
     .value_name = "n",
     .text = "how long the members' certificates last",
     .fallback = TEXT(DEFAULT_DAYS)},
    {.name = "renew", .kind = OPT_BOOL, .text = "replace the certificates in the directory"},
};

const struct ctl_command init_commands[] = {
    {"init", "write the certificates and settings of a secure cluster",
     "<dir> <name>=<host>[:<port>[:<peer-port>]]...",
     "Writes a folder for each member, and prints the next steps. It needs no network.\n"
     "   Run it again with another member to add that one. The port is 2379 by default, and the\n"
     "   peer port is the next one.\n\n"
     "   $ copse init prod m1=10.0.0.1 m2=10.0.0.2 m3=db3.example.com",
     DEFS(init_defs), .run = init_run},
    {0},
};
