/* account_commands: user, role and auth, over the auth API. */
#include "base/err.h"
#include "base/json/jsonw.h"
#include "base/mem.h"
#include "base/proto/backup_right.h"
#include "base/proto/url.h"
#include "cli/manage/commands.h"
#include "cli/common/password.h"
#include "cli/common/reply.h"
#include "cli/manage/own_role.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

/* Says that the password is random, so that a fast hash is enough. Older servers ignore it. */
#define RANDOM "random=true"

/* ---- requests ---- */

enum answer {
    CHANGED, /* 200 or 201 */
    VALUE,   /* 200 */
    ROLES,   /* 200; a refusal is not read (quirk: auth on) */
};

static enum exit_status begin(struct session *s, const struct opts *o, size_t args,
                              const char *wrong)
{
    enum exit_status status = session_begin(s, o, args, wrong);

    if (status == EXIT_FINE)
        client_show_endpoints(&s->client); /* quirk: a second time (debug) */
    return status;
}

/* METHOD on /v2/auth/KIND[/NAME], with a JSON body or NULL. 0, or an error with F set. *ROOT is
 * given unless ANSWER is CHANGED; ROOT may be NULL. */
static int ask_with(struct session *s, const char *method, const char *kind, const char *name,
                    const char *query, const struct buf *body, enum answer answer, json_t **root,
                    struct fail *f)
{
    struct buf path = {0};
    struct http_reply reply = {0};
    json_t *value = NULL;

    buf_printf(&path, "/v2/auth/%s%s%s", kind, name != NULL ? "/" : "", name != NULL ? name : "");

    struct client_request r = {
        .method = method,
        .path = buf_as_span(&path),
        .query = query,
        .body = body != NULL ? body->ptr : NULL,
        .body_bytes = body != NULL ? body->len : 0,
        .content_type = "application/json",
    };
    int rc = client_do(&s->client, &r, &reply, f);

    if (rc == 0 && reply.status != 200 && !(reply.status == 201 && answer == CHANGED))
        rc = answer == ROLES ? reply_unexpected(&reply, f) : reply_message(&reply, f);
    else if (rc == 0 && answer != CHANGED)
        rc = reply_json(&reply, &value, f);
    if (root != NULL)
        *root = value;
    else
        json_decref(value);
    http_reply_fini(&reply);
    buf_fini(&path);
    return rc;
}

static int ask(struct session *s, const char *method, const char *kind, const char *name,
               const struct buf *body, enum answer answer, json_t **root, struct fail *f)
{
    return ask_with(s, method, kind, name, NULL, body, answer, root, f);
}

/* Ends a command: what was done on out when RC is 0, else the failure on err. Finishes F. */
static enum exit_status end(int rc, struct fail *f, const char *before, const char *name,
                            const char *after)
{
    enum exit_status status = EXIT_FINE;

    if (rc != 0)
        status = session_fail_bare(f);
    else
        printf("%s%s%s\n", before, name, after);
    fail_fini(f);
    return status;
}

/* ---- what users and roles have in common ---- */

static int compare_texts(const void *a, const void *b)
{
    return strcmp(*(const char *const *)a, *(const char *const *)b);
}

/* Returns the texts in an array, sorted by bytes and ended by NULL (mem_free): strings, or the
 * member NAME of objects. */
static const char **sorted(const json_t *array, const char *name)
{
    const char **texts = mem_zalloc((json_array_size(array) + 1) * sizeof(*texts));
    const json_t *one;
    size_t count = 0, i;

    json_array_foreach(array, i, one)
    {
        texts[count] = json_string_value(json_is_object(one) ? json_object_get(one, name) : one);
        count += texts[count] != NULL;
    }
    qsort(texts, count, sizeof(*texts), compare_texts);
    return texts;
}

/* Each on a line of its own, with BEFORE in front. */
static void print_sorted(const json_t *array, const char *name, const char *before)
{
    const char **texts = sorted(array, name);

    for (size_t i = 0; texts[i] != NULL; i++)
        printf("%s%s\n", before, texts[i]);
    mem_free(texts);
}

static void print_user(const json_t *user)
{
    const char **roles = sorted(json_object_get(user, "roles"), "role");

    printf("User: %s\nRoles: ", node_text(user, "user").ptr);
    /* quirk: as many blanks as roles in front, then the names with one blank between (users and
     * roles). */
    for (size_t i = 0; roles[i] != NULL; i++)
        printf(" ");
    for (size_t i = 0; roles[i] != NULL; i++)
        printf("%s%s", i > 0 ? " " : "", roles[i]);
    printf("\n");
    mem_free(roles);
}

static void print_role(const json_t *role, const char *asked)
{
    const json_t *kv = json_object_get(json_object_get(role, "permissions"), "kv");

    printf("Role: %s\nKV Read:\n", asked);
    print_sorted(json_object_get(kv, "read"), "", "\t");
    printf("KV Write:\n");
    print_sorted(json_object_get(kv, "write"), "", "\t");
}

static const struct kind {
    const char *path, *member, *title, *wrong_count;
    enum answer list;
} users = {"users", "user", "User ", "Please provide a username", VALUE},
  roles = {"roles", "role", "Role ", "Please provide a role name", ROLES};

static const struct kind *kind_of(const struct session *s)
{
    return strcmp(s->group, "user") == 0 ? &users : &roles;
}

/* list and get */
enum exit_status account_show_run(struct session *s, const struct opts *o)
{
    const struct kind *kind = kind_of(s);
    bool lists = strcmp(s->command, "list") == 0;
    struct fail f = {0};
    json_t *root = NULL;
    enum exit_status status =
        lists ? begin(s, o, 0, "No arguments accepted") : begin(s, o, 1, kind->wrong_count);

    if (status != EXIT_FINE)
        return status;
    if (ask(s, "GET", kind->path, o->args[0], NULL, lists ? kind->list : VALUE, &root, &f) != 0)
        status = session_fail_bare(&f);
    else if (lists)
        print_sorted(json_object_get(root, kind->path), kind->member, "");
    else if (kind == &users)
        print_user(root);
    else
        print_role(root, o->args[0]);
    json_decref(root);
    fail_fini(&f);
    return status;
}

enum exit_status account_remove_run(struct session *s, const struct opts *o)
{
    const struct kind *kind = kind_of(s);
    struct fail f = {0};
    enum exit_status status = begin(s, o, 1, kind->wrong_count);

    if (status != EXIT_FINE)
        return status;

    int rc = ask(s, "DELETE", kind->path, o->args[0], NULL, CHANGED, NULL, &f);

    return end(rc, &f, kind->title, o->args[0], " removed");
}

/* ---- users ---- */

/* Appends {"user":"U","password":"P","roles":null and no brace. Leaves an empty password out. */
static void add_user(struct buf *body, const char *name, const char *password, bool has_own_role)
{
    buf_lit(body, "{\"user\":");
    jsonw_str(body, span_of(name));
    if (password[0] != '\0') {
        buf_lit(body, ",\"password\":");
        jsonw_str(body, span_of(password));
    }
    if (!has_own_role) {
        buf_lit(body, ",\"roles\":null");
        return;
    }
    buf_lit(body, ",\"roles\":[");
    jsonw_str(body, span_of(name));
    buf_char(body, ']');
}

/* Typing does not count towards --total-timeout. */
static char *ask_new_password(struct session *s)
{
    char *password = password_ask("New password: ");

    session_start_clock(s);
    return password;
}

/* quirk: for a user that is not there, this makes one and fails with an empty message, since the
 * answer is 201 and not 200 (users and roles). */
enum exit_status user_password_run(struct session *s, const struct opts *o)
{
    struct fail f = {0};
    struct buf body = {0};
    enum exit_status status = begin(s, o, 1, users.wrong_count);

    if (status != EXIT_FINE)
        return status;

    bool generates = opts_flag(o, "generate");

    /* A misspelt name must not make a user whose password nobody has seen. */
    if (generates && ask(s, "GET", "users", o->args[0], NULL, VALUE, NULL, &f) != 0)
        return end(ERR_NET, &f, "", "", "");

    char *password = generates ? password_generate() : ask_new_password(s);

    add_user(&body, o->args[0], password, false);
    buf_char(&body, '}');

    int rc =
        ask_with(s, "PUT", "users", o->args[0], generates ? RANDOM : NULL, &body, VALUE, NULL, &f);

    if (rc == 0 && generates)
        fprintf(stderr, "Password updated. It is shown only once.\n");
    status = end(rc, &f, generates ? password : "Password updated", "", "");
    buf_fini(&body);
    mem_free(password);
    return status;
}

/* Returns an error if that user or role exists: it would get rights or a password by surprise. */
static int check_new(struct session *s, const struct kind *kind, const char *name, struct fail *f)
{
    if (ask(s, "GET", kind->path, name, NULL, VALUE, NULL, f) != 0)
        return s->client.last_status == 404 ? 0 : ERR_NET;
    if (kind == &users)
        buf_printf(&f->text,
                   "User %s already exists. To give it more rights, run: %s user grant --read DIR "
                   "--write DIR %s\nTo give it a new password, run: %s user passwd %s",
                   name, s->program, name, s->program, name);
    else
        buf_printf(&f->text,
                   "Role %s already exists, and the user would get its rights. If nobody needs "
                   "that role, first run: %s role remove %s",
                   name, s->program, name);
    return ERR_USAGE;
}

/* Creates the user and, unless ROLE is empty, its role of the same name. */
static int create_user(struct session *s, const char *name, const char *password, bool is_random,
                       const struct buf *role, struct fail *f)
{
    struct buf body = {0};
    struct fail cleanup = {0};
    int rc = role->len > 0 ? ask(s, "PUT", "roles", name, role, CHANGED, NULL, f) : 0;

    if (rc != 0)
        return rc;
    add_user(&body, name, password, role->len > 0);
    buf_char(&body, '}');
    rc = ask_with(s, "PUT", "users", name, is_random ? RANDOM : NULL, &body, CHANGED, NULL, f);
    if (rc != 0 && role->len > 0 &&
        (f->sent || ask(s, "DELETE", "roles", name, NULL, CHANGED, NULL, &cleanup) != 0))
        buf_printf(&f->text, "\nThe role %s was created.", name);
    fail_fini(&cleanup);
    buf_fini(&body);
    return rc;
}

enum exit_status user_add_run(struct session *s, const struct opts *o)
{
    bool generates = opts_flag(o, "generate");
    enum exit_status status = begin(s, o, 1, users.wrong_count);

    if (status != EXIT_FINE)
        return status;
    if (generates && strchr(o->args[0], ':') != NULL)
        return session_refuse("Give either a password or --generate");

    struct fail f = {0};
    struct buf role = {0};
    char *given = mem_strdup(o->args[0]), *name = strsep(&given, ":"), *password = NULL;
    int rc = own_role_body(&role, name, o, NULL, &f.text);

    if (rc == 0 && (generates || role.len > 0))
        rc = check_new(s, &users, name, &f);
    if (rc == 0 && role.len > 0)
        rc = check_new(s, &roles, name, &f);
    if (rc == 0 && given == NULL)
        given = password = generates ? password_generate() : ask_new_password(s);
    if (rc == 0)
        rc = create_user(s, name, given, generates, &role, &f);
    if (rc == 0 && generates)
        fprintf(stderr, "User %s created. Its password is shown only once.\n", name);
    status = generates ? end(rc, &f, "", password, "") : end(rc, &f, "User ", name, " created");
    buf_fini(&role);
    mem_free(name);
    mem_free(password);
    return status;
}

/* grant and revoke, which the body names as the command line does. */
static int change_roles(struct session *s, const char *user, const char *const *names, size_t count,
                        struct fail *f)
{
    struct buf body = {0};

    add_user(&body, user, "", false);
    buf_printf(&body, ",\"%s\":[", s->command);
    for (size_t i = 0; i < count; i++) {
        if (i > 0)
            buf_char(&body, ',');
        jsonw_str(&body, span_of(names[i]));
    }
    buf_lit(&body, "]}");

    int rc = ask(s, "PUT", "users", user, &body, VALUE, NULL, f);

    buf_fini(&body);
    return rc;
}

/* Adds rights to the user's own role, and first creates that role if the user lacks it. */
static int grant_rights(struct session *s, const char *name, const struct opts *o, struct fail *f)
{
    json_t *user = NULL, *role, *held = NULL;
    struct buf body = {0};
    size_t i;
    int rc = ask(s, "GET", "users", name, NULL, VALUE, &user, f);

    json_array_foreach(json_object_get(user, "roles"), i, role)
    {
        if (span_eq(node_text(role, "role"), span_of(name)))
            held = role;
    }
    if (rc == 0)
        rc = own_role_body(&body, name, o, held, &f->text);
    if (rc == 0 && held == NULL)
        rc = check_new(s, &roles, name, f);
    if (rc == 0 && body.len > 0)
        rc = ask(s, "PUT", "roles", name, &body, CHANGED, NULL, f);
    if (rc == 0 && held == NULL)
        rc = change_roles(s, name, &name, 1, f);
    json_decref(user);
    buf_fini(&body);
    return rc;
}

enum exit_status user_roles_run(struct session *s, const struct opts *o)
{
    const struct opt_value *names = opts_get(o, "roles");
    bool has_rights = strcmp(s->command, "grant") == 0 && own_role_is_wanted(o);
    struct fail f = {0};

    if (names->items_count == 0 && !has_rights)
        return session_refuse("No roles specified; please use `--roles`");
    if (names->items_count > 0 && has_rights)
        return session_refuse("Give --roles in another command than --read, --write or --backup");

    enum exit_status status = begin(s, o, 1, users.wrong_count);

    if (status != EXIT_FINE)
        return status;

    int rc = has_rights ? grant_rights(s, o->args[0], o, &f)
                        : change_roles(s, o->args[0], (const char *const *)names->items,
                                       names->items_count, &f);

    return end(rc, &f, "User ", o->args[0], " updated");
}

/* ---- roles ---- */

static void add_role(struct buf *body, const char *name)
{
    buf_lit(body, "{\"role\":");
    jsonw_str(body, span_of(name));
    buf_lit(body, ",\"permissions\":{\"kv\":{\"read\":null,\"write\":null}}");
}

enum exit_status role_add_run(struct session *s, const struct opts *o)
{
    struct fail f = {0};
    struct buf body = {0};
    enum exit_status status = begin(s, o, 1, roles.wrong_count);

    if (status != EXIT_FINE)
        return status;
    if (ask(s, "GET", "roles", o->args[0], NULL, VALUE, NULL, &f) == 0) {
        fprintf(stderr, "Role %s already exists\n", o->args[0]);
        return EXIT_ARGUMENTS;
    }
    fail_clear(&f);
    add_role(&body, o->args[0]);
    buf_char(&body, '}');

    int rc = ask(s, "PUT", "roles", o->args[0], &body, CHANGED, NULL, &f);

    buf_fini(&body);
    return end(rc, &f, "Role ", o->args[0], " created");
}

/* A path in the form it must be given in, or a refusal. */
static enum exit_status check_path(const char *path)
{
    struct buf clean = {0};

    if (path[0] == '\0')
        return session_refuse("No path specified; please use `--path`");

    bool same = url_clean_path(&clean, span_of(path));

    if (!same)
        fprintf(stderr, "Not canonical path; please use `--path=%s`\n", buf_cstr(&clean));
    buf_fini(&clean);
    return same ? EXIT_FINE : EXIT_ARGUMENTS;
}

static enum exit_status check_backup(const struct session *s, const struct opts *o)
{
    if (opts_get(o, "path")->set || opts_flag(o, "read") || opts_flag(o, "write") ||
        opts_flag(o, "readwrite"))
        return session_refuse("--backup is a right of its own. Give paths in another command");
    if (strcmp(s->command, "grant") == 0 && o->args_count > 0 && strcmp(o->args[0], "guest") == 0)
        return session_refuse("Guests cannot fetch backups, which hold password hashes");
    return EXIT_FINE;
}

static void add_paths(struct buf *body, const char *member, const char *path, bool granted)
{
    buf_printf(body, "\"%s\":", member);
    if (!granted) {
        buf_lit(body, "null");
        return;
    }
    buf_char(body, '[');
    jsonw_str(body, span_of(path));
    buf_char(body, ']');
}

/* grant and revoke */
enum exit_status role_paths_run(struct session *s, const struct opts *o)
{
    bool read = opts_flag(o, "read"), write = opts_flag(o, "write"),
         both = opts_flag(o, "readwrite"), backup = opts_flag(o, "backup");
    const char *path = backup ? BACKUP_RIGHT : opts_text(o, "path");
    struct fail f = {0};
    struct buf body = {0};
    enum exit_status status = backup ? check_backup(s, o) : check_path(path);

    if (status != EXIT_FINE)
        return status;
    if (!backup && read + write + both != 1)
        return session_refuse("Please specify exactly one of --read, --write or --readwrite");
    status = begin(s, o, 1, roles.wrong_count);
    if (status != EXIT_FINE)
        return status;

    int rc = ask(s, "GET", "roles", o->args[0], NULL, VALUE, NULL, &f);

    /* A member that lags may not have a new role yet. The write tells for certain. */
    if (rc == 0 || s->client.last_status == 404) {
        fail_clear(&f);
        add_role(&body, o->args[0]);
        buf_printf(&body, ",\"%s\":{\"kv\":{", s->command);
        add_paths(&body, "read", path, read || both || backup);
        buf_char(&body, ',');
        add_paths(&body, "write", path, write || both);
        buf_lit(&body, "}}}");
        rc = ask(s, "PUT", "roles", o->args[0], &body, VALUE, NULL, &f);
    }
    buf_fini(&body);
    return end(rc, &f, "Role ", o->args[0], " updated");
}

/* ---- auth ---- */

enum exit_status auth_switch_run(struct session *s, const struct opts *o)
{
    bool on = strcmp(s->command, "enable") == 0;
    struct fail f = {0};
    enum exit_status status = begin(s, o, 0, "No arguments accepted");

    if (status != EXIT_FINE)
        return status;

    int rc = ask(s, on ? "PUT" : "DELETE", "enable", NULL, NULL, CHANGED, NULL, &f);

    return end(rc, &f, "Authentication ", on ? "Enabled" : "Disabled", "");
}
