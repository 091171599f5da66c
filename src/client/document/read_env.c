/* Lines of `[export ]NAME=VALUE` as a map. A value that begins with a quote is read as by sh.
 * Any other is literal, up to the end of the line or " #". Nothing is expanded.
 * Other readers of such files differ in places. A value that they would read otherwise gets a
 * warning. */
#include "base/saved_text.h"
#include "client/document/read.h"

#include <ctype.h>

#define BLANKS     " \t\r"
#define NAME_BYTES "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789_.-"

struct reader {
    struct document *out;
    const char *at;
    struct buf value;
    bool is_unquoted;
    const char *doubt; /* about the value; or NULL */
};

static const char *after_blanks(const char *at)
{
    return at + strspn(at, BLANKS);
}

/* Whether only blanks and a comment are left on the line. */
static bool value_ends(const char *at)
{
    const char *next = after_blanks(at);

    return *next == '\n' || *next == '\0' || (*next == '#' && next > at);
}

static bool take_byte(struct reader *r)
{
    bool is_name = r->at[0] == '$' && (isalpha((unsigned char)r->at[1]) || r->at[1] == '_');

    if (is_name || (r->at[0] == '$' && (r->at[1] == '{' || r->at[1] == '(')))
        return document_refuse(r->out,
                               "$%.*s is not expanded; write the value itself, or put it in "
                               "single quotes to keep it as text",
                               is_name ? (int)strlen("NAME") : 1, is_name ? "NAME" : r->at + 1);
    buf_char(&r->value, *r->at++);
    return true;
}

/* A backslash before a line end joins the lines. */
static void take_escaped(struct reader *r)
{
    if (r->at[1] != '\n')
        buf_char(&r->value, r->at[1]);
    r->at += 2;
}

static bool read_literal(struct reader *r)
{
    while (!value_ends(r->at)) {
        size_t blanks = strspn(r->at, BLANKS);

        buf_add(&r->value, r->at, blanks);
        r->at += blanks;
        if (strncmp(r->at, "\xc2\xa0", 2) == 0)
            return document_refuse(
                r->out, "the value has a no-break space; replace it, or put the value in quotes");
        if (r->at[0] == '\\' && value_ends(r->at + 1))
            r->doubt = "the \\ at the end is kept, and joins no lines; put the value in quotes";
        if (r->at[0] == '\\' && r->at[1] == '$') {
            r->doubt = "the \\ before $ is dropped; put the value in single quotes";
            take_escaped(r);
        } else if (!take_byte(r)) {
            return false;
        }
    }
    return true;
}

static bool read_in_quotes(struct reader *r)
{
    char quote = *r->at++;

    while (*r->at != quote) {
        if (*r->at == '\0')
            return document_refuse(r->out, "the closing %c is missing", quote);
        if (quote == '"' && r->at[0] == '\\' && strchr("nrt", r->at[1]) != NULL)
            r->doubt = "\\n, \\r and \\t stay two characters; write the line end or tab itself, or "
                       "use single quotes";
        if (quote == '\'')
            buf_char(&r->value, *r->at++);
        else if (r->at[0] == '\\' && strchr("\\\"$`\n", r->at[1]) != NULL)
            take_escaped(r);
        else if (!take_byte(r))
            return false;
    }
    r->at++;
    return true;
}

/* Whether the quote before `at`, which has closed a part, was meant to open inner quotes, as the
 * second one in "["a"]". */
static bool follows_inner_quote(const char *at)
{
    return at[-1] == '"' && strchr("[{(,:= \t\n", at[-2]) != NULL &&
           at[strcspn(at, BLANKS "\n\"'\\")] == '"';
}

/* Parts may follow each other, as in 'it'\''s'. */
static bool read_word(struct reader *r)
{
    bool good = true;

    while (good && !value_ends(r->at)) {
        if (after_blanks(r->at) > r->at) {
            good = document_refuse(r->out, "more text follows the closing quote");
        } else if (*r->at == '"' || *r->at == '\'') {
            good = read_in_quotes(r);
            if (good && follows_inner_quote(r->at))
                r->doubt = "the inner double quotes are dropped; put the value in single quotes";
        } else if (*r->at == '\\') {
            take_escaped(r);
        } else {
            good = take_byte(r);
        }
    }
    return good;
}

static bool read_value(struct reader *r)
{
    buf_clear(&r->value);
    r->doubt = NULL;
    r->is_unquoted = false;
    if (value_ends(r->at))
        return true;
    r->at = after_blanks(r->at);
    r->is_unquoted = *r->at != '"' && *r->at != '\'';
    return r->is_unquoted ? read_literal(r) : read_word(r);
}

static struct span read_name(struct reader *r)
{
    struct span name = {r->at, strspn(r->at, NAME_BYTES)};

    r->at = after_blanks(r->at + name.len);
    return name;
}

static bool read_assignment(struct reader *r)
{
    struct span name = read_name(r);

    if (span_eq(name, SPAN("export")) && *r->at != '=')
        name = read_name(r);
    /* The line is not shown: it may be a part of a secret. */
    if (*r->at != '=' || name.len == 0)
        return document_refuse(r->out, "expected NAME=VALUE; a name has letters, digits and _.-");
    r->at++;
    if (!read_value(r))
        return false;
    if (r->doubt != NULL)
        document_warn(r->out, r->doubt);

    struct span text = document_keep(r->out, buf_as_span(&r->value));

    return document_add(r->out,
                        (struct document_node){
                            .name = document_keep(r->out, name),
                            .text = text,
                            .kind = r->is_unquoted ? document_kind_of(text) : DOCUMENT_STRING,
                            .is_unquoted = r->is_unquoted,
                            .is_variable = true,
                        });
}

bool document_read_env(struct document *d, struct span name, struct span text)
{
    struct reader r = {.out = d, .at = text.ptr};
    struct line_counter lines = {text.ptr, 1};
    bool good = document_add(d, (struct document_node){.name = name, .kind = DOCUMENT_MAP});

    while (good) {
        r.at += strspn(r.at, BLANKS "\n");
        if (*r.at == '\0')
            break;
        d->place.line = line_counter_move(&lines, r.at);
        good = *r.at == '#' || read_assignment(&r);
        r.at += strcspn(r.at, "\n");
    }
    if (good)
        document_close(d);
    buf_fini(&r.value);
    return good;
}
