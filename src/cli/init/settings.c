#include "cli/init/settings.h"

#include "cli/init/certificates.h"
#include "client/program/shell.h"

void settings_path(struct buf *out, const char *dir, const char *subfolder, const char *name)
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

void settings_set_line(struct buf *text, const char *key, struct buf *value)
{
    struct buf before = *text;
    bool is_yaml = strchr(key, ':') != NULL, is_set = false, in_old_value = false;
    const char *gap = is_yaml ? " " : "";

    *text = (struct buf){0};
    for (struct span rest = buf_as_span(&before); rest.len > 0;) {
        struct span line = span_cut(&rest, '\n');

        if (span_starts(line, span_of(key))) {
            if (value->len > 0)
                buf_printf(text, "%s%s%s\n", key, gap, buf_cstr(value));
            is_set = true;
            in_old_value = is_yaml;
        } else if (line.len == 0 || line.ptr[0] == '#') {
            buf_printf(text, "%.*s\n", (int)line.len, line.ptr);
        } else if (!in_old_value || (line.ptr[0] != ' ' && line.ptr[0] != '-')) {
            buf_printf(text, "%.*s\n", (int)line.len, line.ptr);
            in_old_value = false;
        }
    }
    if (!is_set && value->len > 0)
        buf_printf(text, "%s%s%s\n", key, gap, buf_cstr(value));
    buf_fini(&before);
    buf_fini(value);
}

void settings_member(struct buf *yaml, const struct planned_member *m, const char *root_hash)
{
    buf_printf(yaml,
               "# Made by copse init; see copse.conf(5). Start the server in this directory.\n"
               "name: \"%s\"\n\n"
               "cert-file: cert.pem\n"
               "key-file: key.pem\n"
               "peer-cert-file: cert.pem\n"
               "peer-key-file: key.pem\n"
               "peer-trusted-ca-file: ca.pem\n"
               "peer-cert-allowed-cn: " MEMBER_COMMON_NAME "\n\n"
               "# Keeps authentication enabled. This is the hash of root's first password.\n"
               "auth-root-hash: \"%s\"\n\n",
               m->name, root_hash);
}

static void set_urls(struct buf *yaml, const struct planned_member *m, enum member_port port,
                     const char *listen_key, const char *advertise_key)
{
    struct buf listen = {0}, advertise = {0};

    member_address_listen_url(&listen, &m->at, port, true);
    planned_member_url(&advertise, m, port);
    settings_set_line(yaml, listen_key, &listen);
    settings_set_line(yaml, advertise_key, &advertise);
}

void settings_set_urls(struct buf *yaml, const struct planned_member *m)
{
    set_urls(yaml, m, CLIENT_PORT, "listen-client-urls:", "advertise-client-urls:");
    set_urls(yaml, m, PEER_PORT, "listen-peer-urls:", "initial-advertise-peer-urls:");
}

void settings_set_cluster(struct buf *yaml, const struct member_list *list, size_t n, bool exists)
{
    struct buf members = {0}, state = {0};

    for (size_t i = 0; i < n; i++) {
        buf_printf(&members, "%s%s=", i > 0 ? "," : "", list->members[i].name);
        planned_member_url(&members, &list->members[i], PEER_PORT);
    }
    buf_span(&state, span_of(exists ? "existing" : "new"));
    settings_set_line(yaml, "initial-cluster:", &members);
    settings_set_line(yaml, "initial-cluster-state:", &state);
}

void settings_shell(struct buf *env, const char *dir)
{
    buf_lit(env, "# Read this with the shell's \".\" to use copse as root.\n"
                 "export COPSE_CLIENT_CA_FILE=");
    settings_path(env, dir, "", "ca.pem");
    buf_lit(env, "\nexport COPSE_USERNAME=root\nexport COPSE_PASSWORD_FILE=");
    settings_path(env, dir, "admin", "password");
    buf_char(env, '\n');
}

void settings_set_endpoints(struct buf *env, const struct member_list *list)
{
    struct buf quoted = {0};

    buf_char(&quoted, '\'');
    member_list_client_urls(&quoted, list);
    buf_char(&quoted, '\'');
    settings_set_line(env, "export COPSE_ENDPOINTS=", &quoted);
}
