/* Lines of `[export ]NAME=VALUE` as a directory. A value that begins with a quote is read as by sh.
 * Any other is literal, up to the end of the line or " #". Nothing is expanded. */
#include "base/saved_text.h"
#include "cli/push/source_tree.h"

#define BLANKS     " \t\r"
#define NAME_BYTES "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789_.-"

struct reader {
    struct source_tree *tree;
    const char *at;
    struct buf value;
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
    if (r->at[0] == '$' && (r->at[1] == '{' || r->at[1] == '('))
        return source_tree_refuse(r->tree,
                                  "%.2s is not expanded; write the value itself, or put it in "
                                  "single quotes to keep it as text",
                                  r->at);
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
            return source_tree_refuse(
                r->tree, "the value has a no-break space; replace it, or put the value in quotes");
        if (r->at[0] == '\\' && r->at[1] == '$')
            take_escaped(r);
        else if (!take_byte(r))
            return false;
    }
    return true;
}

static bool read_in_quotes(struct reader *r)
{
    char quote = *r->at++;

    while (*r->at != quote) {
        if (*r->at == '\0')
            return source_tree_refuse(r->tree, "the closing %c is missing", quote);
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

/* Parts may follow each other, as in 'it'\''s'. */
static bool read_word(struct reader *r)
{
    bool good = true;

    while (good && !value_ends(r->at)) {
        if (after_blanks(r->at) > r->at)
            good = source_tree_refuse(r->tree, "more text follows the closing quote");
        else if (*r->at == '"' || *r->at == '\'')
            good = read_in_quotes(r);
        else if (*r->at == '\\')
            take_escaped(r);
        else
            good = take_byte(r);
    }
    return good;
}

static bool read_value(struct reader *r)
{
    buf_clear(&r->value);
    if (value_ends(r->at))
        return true;
    r->at = after_blanks(r->at);
    return *r->at == '"' || *r->at == '\'' ? read_word(r) : read_literal(r);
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
    if (*r->at != '=')
        return source_tree_refuse(r->tree,
                                  "expected NAME=VALUE; a name has letters, digits and _.-");
    r->at++;
    if (!source_tree_enter(r->tree, name) || !read_value(r) ||
        !source_tree_add_value(r->tree, buf_as_span(&r->value)))
        return false;
    source_tree_leave(r->tree);
    return true;
}

bool source_read_env(struct source_tree *t, struct span text)
{
    struct reader r = {.tree = t, .at = text.ptr};
    struct line_counter lines = {text.ptr, 1};
    bool good = source_tree_add_directory(t, false);

    while (good) {
        r.at += strspn(r.at, BLANKS "\n");
        if (*r.at == '\0')
            break;
        t->line = line_counter_move(&lines, r.at);
        good = *r.at == '#' || read_assignment(&r);
        r.at += strcspn(r.at, "\n");
    }
    buf_fini(&r.value);
    return good;
}
