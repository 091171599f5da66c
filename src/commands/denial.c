#include "commands/denial.h"

#include "base/proto/url.h"
#include "base/voice.h"
#include "client/common/preview.h"
#include "client/program/shell.h"

#include <stdio.h>
#include <string.h>
#include <unistd.h>

/* A server cuts a longer key to this length, and appends a star. */
#define CUT_KEY_BYTES 128

static void add_command(struct buf *out, const struct session *s, const char *purpose,
                        const char *words)
{
    buf_printf(out, " To %s, run: %s -u root user %s ", purpose, s->program, words);
    shell_word(out, span_of(s->client.user != NULL ? s->client.user : "NAME"));
}

/* VERB is read or write. PATTERN is a key, with * at its end if the request was recursive. */
static void add_key_permission(struct buf *out, const struct session *s, const char *verb,
                               struct span pattern)
{
    struct span key = pattern;
    struct buf grant = {0};
    bool may_be_cut = pattern.len > CUT_KEY_BYTES;

    buf_printf(out, "permission to %s ", verb);
    preview_text(out, pattern);
    buf_char(out, '.');
    if (key.ptr[key.len - 1] == '*')
        key.len--;
    /* Without the slash, no grant of the directory would help. */
    if (!may_be_cut && key.len < pattern.len && key.len > 0 && key.ptr[key.len - 1] != '/' &&
        strcmp(s->command, "rm") == 0) {
        buf_lit(out, " A directory needs a slash at its end, as in `rm -r /DIR/`.");
        return;
    }
    /* A grant of / would open every key, and `user grant` takes no pattern. */
    if (may_be_cut || key.len <= 1 || span_contains(key, SPAN("*"))) {
        add_command(out, s, "see the user's roles", "get");
        return;
    }
    buf_printf(&grant, "grant --%s ", verb);
    shell_word(&grant, key);
    add_command(out, s, "grant the permission", buf_cstr(&grant));
    buf_fini(&grant);
}

/* LACKS is the header X-Copse-Lacks. */
static void add_lack(struct buf *out, const struct session *s, struct span lacks)
{
    struct span need = span_cut(&lacks, ' '), bad;
    struct buf pattern = {0};

    if (s->client.user != NULL)
        buf_printf(out, "The password is correct, but %s lacks ", s->client.user);
    else
        buf_lit(out, "The user of the certificate lacks ");
    if (lacks.len > 0 && url_unescape(&pattern, lacks, URL_PATH, &bad)) {
        add_key_permission(out, s, span_eq(need, SPAN("write")) ? "write" : "read",
                           buf_as_span(&pattern));
    } else if (span_eq(need, SPAN("backup"))) {
        buf_lit(out, "permission to fetch backups.");
        add_command(out, s, "grant the permission", "grant --backup");
    } else {
        buf_lit(out, "the role root.");
    }
    buf_fini(&pattern);
}

void denial_explain(const struct session *s)
{
    struct span lacks = buf_as_span(&s->client.lacks);
    struct buf text = {0};

    if (voice_get() == VOICE_ETCD && isatty(STDERR_FILENO) == 0)
        return;
    if (lacks.len > 0) {
        add_lack(&text, s, lacks);
    } else if (s->client.user == NULL) {
        buf_printf(&text, "Guests may not do this. Log in with: %s -u NAME ...", s->program);
    } else { /* older servers do not say which */
        buf_lit(&text, "The password is wrong, or the user lacks this permission.");
        add_command(&text, s, "see the user's roles", "get");
    }
    fprintf(stderr, "%s\n", buf_cstr(&text));
    buf_fini(&text);
}
