#include "cli/init/settings.h"

#include "cli/init/certificates.h"
#include "client/program/shell.h"

#define EXPORT_ENDPOINTS "export COPSE_ENDPOINTS="

/* Appends DIR/SUBFOLDER/NAME as one word of a shell. */
static void add_path(struct buf *out, const char *dir, const char *subfolder, const char *name)
{
    static const char plain[] = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789"
                                "/._-+";
    struct span rest = span_of(dir);

    while (rest.len > 0 && rest.ptr[rest.len - 1] == '/')
        rest.len--;
    /* scp takes what stands before a colon for a host. */
    if (dir[0] == '-' || (dir[0] != '/' && strchr(dir, ':') != NULL))
        buf_lit(out, "./");
    if (dir[strspn(dir, plain)] != '\0')
        shell_quote(out, rest);
    else
        buf_span(out, rest);
    buf_printf(out, "/%s%s%s", subfolder, subfolder[0] != '\0' ? "/" : "", name);
}

/* ---- files ---- */

static void add_urls(struct buf *out, const struct planned_member *m, enum member_port port,
                     const char *listen_key, const char *advertise_key)
{
    buf_printf(out, "%s: ", listen_key);
    if (m->address_bytes > 0)
        planned_member_url(out, m, port);
    else
        buf_printf(out, "https://0.0.0.0:%u", m->ports[port]);
    buf_printf(out, "\n%s: ", advertise_key);
    planned_member_url(out, m, port);
    buf_char(out, '\n');
}

static void add_cluster(struct buf *out, const struct member_list *list, size_t n)
{
    for (size_t i = 0; i < n; i++) {
        buf_printf(out, "%s%s=", i > 0 ? "," : "", list->members[i].name);
        planned_member_url(out, &list->members[i], PEER_PORT);
    }
}

void settings_member(struct buf *out, const struct member_list *list, size_t self, bool joins,
                     const char *root_hash)
{
    const struct planned_member *m = &list->members[self];

    buf_printf(out,
               "# Made by copse init; see copse.conf(5). Start the server in this directory.\n"
               "name: \"%s\"\n",
               m->name);
    add_urls(out, m, CLIENT_PORT, "listen-client-urls", "advertise-client-urls");
    add_urls(out, m, PEER_PORT, "listen-peer-urls", "initial-advertise-peer-urls");
    buf_lit(out, "initial-cluster: ");
    add_cluster(out, list, joins ? self + 1 : list->n);
    buf_printf(out,
               "\ninitial-cluster-state: %s\n\n"
               "cert-file: cert.pem\n"
               "key-file: key.pem\n"
               "peer-cert-file: cert.pem\n"
               "peer-key-file: key.pem\n"
               "peer-trusted-ca-file: ca.pem\n"
               "peer-cert-allowed-cn: " MEMBER_COMMON_NAME "\n\n"
               "# Accounts stay on. This is the hash of root's first password.\n"
               "auth-root-hash: \"%s\"\n",
               joins ? "existing" : "new", root_hash);
}

static void add_endpoints(struct buf *out, const struct member_list *list)
{
    for (size_t i = 0; i < list->n; i++) {
        buf_add(out, ",", i > 0);
        planned_member_url(out, &list->members[i], CLIENT_PORT);
    }
}

static void add_export(struct buf *out, const struct member_list *list)
{
    buf_lit(out, EXPORT_ENDPOINTS "'");
    add_endpoints(out, list);
    buf_lit(out, "'\n");
}

void settings_shell_update(struct buf *out, const struct member_list *list, struct span before)
{
    bool is_set = false;

    while (before.len > 0) {
        struct span line = span_cut(&before, '\n');

        if (span_starts(line, SPAN(EXPORT_ENDPOINTS))) {
            add_export(out, list);
            is_set = true;
        } else {
            buf_printf(out, "%.*s\n", (int)line.len, line.ptr);
        }
    }
    if (!is_set)
        add_export(out, list);
}

void settings_shell(struct buf *out, const struct member_list *list, const char *dir)
{
    buf_lit(out, "# Read this with the shell's \".\" to use copse as root.\n");
    add_export(out, list);
    buf_lit(out, "export COPSE_CLIENT_CA_FILE=");
    add_path(out, dir, "", "ca.pem");
    buf_lit(out, "\nexport COPSE_USERNAME=root\nexport COPSE_PASSWORD_FILE=");
    add_path(out, dir, "admin", "password");
    buf_char(out, '\n');
}

/* ---- steps ---- */

static void add_target(struct buf *out, const struct planned_member *m)
{
    buf_printf(out, m->address_bytes == sizeof(struct in6_addr) ? " '[%s]'" : " %s", m->host);
    buf_lit(out, ":/etc/copse/");
}

/* A machine has one service, so members that share a host are started by hand. */
static bool is_service(const struct member_list *list, const struct planned_member *m)
{
    for (size_t i = 0; i < list->n; i++)
        if (&list->members[i] != m && strcmp(list->members[i].host, m->host) == 0)
            return false;
    return !planned_member_is_local(m);
}

static void add_start(struct buf *out, const struct member_list *list, size_t self, const char *dir)
{
    const struct planned_member *m = &list->members[self];

    if (!is_service(list, m)) {
        buf_lit(out, "  (cd ");
        add_path(out, dir, "", m->name);
        buf_printf(out, " && copse serve --config-file copse.yaml) &  # on %s\n", m->host);
        return;
    }
    buf_printf(out, "  ssh %s install -d /etc/copse && scp -r ", m->host);
    add_path(out, dir, m->name, ".");
    add_target(out, m);
    /* enable --now would leave a server running that has the old settings. */
    buf_printf(out, " && ssh %s 'systemctl enable copse && systemctl restart copse'\n", m->host);
}

static void add_sign_in(struct buf *out, const char *dir)
{
    buf_lit(out, "  . ");
    add_path(out, dir, "admin", "env");
}

void settings_steps_found(struct buf *out, const struct member_list *list, const char *dir)
{
    if (list->n > 1 && is_service(list, &list->members[0]))
        buf_lit(out, "If the service has run on a machine before, stop it there, and move "
                     "/var/lib/copse/member away.\nWith its old data, it would not join the "
                     "others.\n\n");
    buf_lit(out, "Start the members, in any order. A service needs root:\n\n");
    for (size_t i = 0; i < list->n; i++)
        add_start(out, list, i, dir);
    buf_lit(out, "\nThen sign in:\n\n");
    add_sign_in(out, dir);
    buf_lit(out, " && copse status\n\nOther machines need only ");
    add_path(out, dir, "", "ca.pem");
    buf_lit(out, ". Keep ");
    add_path(out, dir, "", "admin");
    buf_lit(out, " safe: it has the authority's key and root's password.\n");
}

void settings_step_outgrow(struct buf *out, const struct member_list *list, const char *dir)
{
    static const char edit[] = "sed -i '/^initial-cluster-state:/s/new/existing/' ";
    const struct planned_member *m = &list->members[0];

    buf_printf(out,
               "First tell %s that it is no longer alone. Otherwise it would found a second, empty "
               "cluster\nif it lost its data. To wipe all members and begin again, set the state "
               "back to new.\n\n  %s",
               m->name, edit);
    add_path(out, dir, m->name, "copse.yaml\n");
    if (is_service(list, m))
        buf_printf(out, "  ssh %s \"%s/etc/copse/copse.yaml && systemctl restart copse\"\n",
                   m->host, edit);
    buf_char(out, '\n');
}

void settings_steps_join(struct buf *out, const struct member_list *list, size_t first,
                         const char *dir)
{
    buf_lit(out, "Add one member at a time, and wait until copse status shows it up:\n\n");
    add_sign_in(out, dir);
    buf_char(out, '\n');
    for (size_t i = first; i < list->n; i++) {
        buf_printf(out, "  copse member add %s '", list->members[i].name);
        planned_member_url(out, &list->members[i], PEER_PORT);
        buf_lit(out, "'\n");
        add_start(out, list, i, dir);
    }
    buf_lit(out,
            "\nThe settings that member add prints are in copse.yaml already. If it prints "
            "fewer members,\ncorrect initial-cluster there, and delete the lost members from "
            "admin/members.\n"
            "A running pull or register finds the new members by itself. After a restart it "
            "knows only\nthe endpoints in its settings, so put these there on each machine.\n");
    add_path(out, dir, "admin", "env");
    buf_lit(out, " has them already.\n\n  ");
    add_endpoints(out, list);
    buf_char(out, '\n');
}

void settings_steps_renew(struct buf *out, const struct member_list *list, const char *dir)
{
    buf_lit(out, "Copy cert.pem and ca.pem to each member. It takes them up while it runs.\n");
    for (size_t i = 0; i < list->n; i++) {
        const struct planned_member *m = &list->members[i];

        if (!is_service(list, m))
            continue;
        buf_lit(out, "  scp ");
        add_path(out, dir, m->name, "cert.pem ");
        add_path(out, dir, m->name, "ca.pem");
        add_target(out, m);
        buf_char(out, '\n');
    }
}
