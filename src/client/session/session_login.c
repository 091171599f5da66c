/* The user and the password, and who gets standard input if the password comes from there. */
#include "base/mem.h"
#include "client/servers/reply.h"
#include "client/session/session_priv.h"
#include "client/terminal/password.h"

#include <stdio.h>
#include <string.h>
#include <sys/ioctl.h>
#include <unistd.h>

#define SHARED_INPUT                                                                               \
    "the password and the data would both come from standard input; nothing was "                  \
    "changed\nGive the password in COPSE_PASSWORD, or with --password-file FILE."

bool session_is_password_variable(const struct session *s, const char *entry)
{
    const char *login = session_option_or_variable(s, "username", "USERNAME");
    struct span value = span_of(entry), name = span_cut(&value, '=');

    if (span_eq(name, SPAN("COPSE_PASSWORD")))
        return true;
    return (span_eq(name, SPAN("COPSE_USERNAME")) || span_eq(name, SPAN("ETCDCTL_USERNAME"))) &&
           strchr(login, ':') != NULL && span_eq(value, span_of(login));
}

static bool names_standard_input(const char *path)
{
    return strcmp(path, "/dev/stdin") == 0 || strcmp(path, "/dev/fd/0") == 0 ||
           strcmp(path, "/proc/self/fd/0") == 0;
}

static int read_password_file(struct session *s, const char *file, struct buf *why)
{
    if (names_standard_input(file) && isatty(STDIN_FILENO) == 0) {
        if (s->input == SESSION_INPUT_DATA) {
            buf_lit(why, SHARED_INPUT);
            return ERR_USAGE;
        }
        s->input = SESSION_INPUT_PASSWORD_FILE;
    }
    s->client.password_file = file;
    s->client.password = password_read(file, why);
    if (s->client.password == NULL && password_from_variable().len > 0)
        buf_lit(why, ". " PASSWORD_VARIABLE_UNUSED);
    return s->client.password != NULL ? 0 : ERR_USAGE;
}

int session_read_credentials(struct session *s, struct buf *why)
{
    const char *text = session_option_or_variable(s, "username", "USERNAME");
    const char *file = session_option_or_variable(s, "password-file", "PASSWORD_FILE");
    const char *colon = strchr(text, ':');
    struct span given = password_from_variable();

    if (opts_get(s->global, "password-file")->set && (text[0] == '\0' || colon != NULL)) {
        buf_lit(why, "--password-file needs --username with a name and no password");
        return ERR_USAGE;
    }
    if (text[0] == '\0')
        return 0;
    s->client.user = mem_strdup(text);
    if (colon != NULL) {
        s->client.user[colon - text] = '\0';
        s->client.password = mem_strdup(colon + 1);
    } else if (file[0] != '\0') {
        return read_password_file(s, file, why);
    } else if (given.len > 0) {
        s->client.password = mem_printf("%.*s", (int)given.len, given.ptr);
    } else if (s->input == SESSION_INPUT_DATA && password_has_person()) {
        /* Asking now would hang a script that works with an open server. */
        s->client.password = mem_strdup("");
        s->client.asks_if_refused = true;
        s->client.owes_prompt_line = !isatty(STDOUT_FILENO);
    } else {
        s->client.password = password_ask(PASSWORD_PROMPT, session_is_etcdctl(s), why);
        s->input = SESSION_INPUT_PASSWORD;
    }
    return s->client.password != NULL ? 0 : ERR_USAGE;
}

void session_prompt_for_input(struct session *s, const char *what)
{
    if (session_is_etcdctl(s))
        return;
    if (isatty(STDIN_FILENO)) {
        fprintf(stderr,
                "Reading %s from the terminal. End it with Ctrl-D, or cancel with Ctrl-C.\n", what);
        return;
    }
    s->input = SESSION_INPUT_DATA;
}

/* Returns an error only if no server has responded. */
static int ask_whether_passwords_count(struct session *s, bool *out, struct fail *f)
{
    const struct client_request r = {
        .method = "GET", .path = SPAN("/v2/auth/enable"), .is_anonymous = true, .is_fresh = true};
    SCOPED(http_reply) reply = {0};
    json_auto_t *state = NULL;
    int rc = client_do(&s->client, &r, &reply, f);

    *out = rc == 0 && reply.status == 200 && reply_json(&reply, &state, f) == 0 &&
           json_is_true(json_object_get(state, "enabled"));
    return rc;
}

enum exit_status session_check_input(struct session *s)
{
    SCOPED(fail) f = {0};
    bool is_checked = false;

    if (s->input == SESSION_INPUT_UNREAD || session_is_etcdctl(s) || isatty(STDIN_FILENO) != 0)
        return EXIT_FINE;
    if (s->input == SESSION_INPUT_PASSWORD && ask_whether_passwords_count(s, &is_checked, &f) != 0)
        return session_fail(&f, EXIT_SERVER);
    if (!is_checked)
        return session_fail_text(SHARED_INPUT, EXIT_ARGUMENTS);
    s->kept.hint = "The first line of standard input was taken as the password. To keep that line, "
                   "give the password in COPSE_PASSWORD, or with --password-file FILE.";
    return EXIT_FINE;
}

enum exit_status session_check_program_input(struct session *s)
{
    int unread_bytes = 0;

    /* A password file has only one line, and the user has said that it is the password. */
    if (s->input != SESSION_INPUT_PASSWORD)
        return EXIT_FINE;
    if (s->client.password[0] == '\0' &&
        (ioctl(STDIN_FILENO, FIONREAD, &unread_bytes) != 0 || unread_bytes == 0))
        return EXIT_FINE;
    return session_check_input(s);
}
