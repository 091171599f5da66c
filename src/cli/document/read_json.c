/* JSON as a tree. Numbers, true, false and null keep their text. Comments are allowed. */
#include "base/json/gojson.h"
#include "base/json/gojson_walk.h"
#include "base/mem.h"
#include "base/num.h"
#include "base/saved_text.h"
#include "cli/push/source_tree.h"

struct reader {
    struct source_tree *tree;
    struct gojson_walk walk;
    struct line_counter lines;
    struct buf text;
};

static bool read_value(struct reader *r);

static bool read_container(struct reader *r, bool is_list)
{
    struct source_tree *t = r->tree;

    if (!source_tree_add_directory(t, is_list))
        return false;
    gojson_enter(&r->walk);
    for (size_t i = 0;; i++) {
        if (is_list ? !gojson_next_item(&r->walk) : !gojson_next_member(&r->walk, &r->text))
            return true;
        t->line = line_counter_move(&r->lines, r->walk.rest.ptr);

        bool entered =
            is_list ? source_tree_enter_item(t, i) : source_tree_enter(t, buf_as_span(&r->text));

        if (!entered || !read_value(r))
            return false;
        source_tree_leave(t);
    }
}

static bool read_value(struct reader *r)
{
    enum gojson_kind kind = gojson_kind(&r->walk);

    if (kind == GOJSON_OBJECT || kind == GOJSON_ARRAY)
        return read_container(r, kind == GOJSON_ARRAY);
    if (kind != GOJSON_STRING)
        return source_tree_add_value(r->tree, gojson_raw(&r->walk));
    buf_clear(&r->text);
    gojson_string(&r->walk, &r->text);
    return source_tree_add_value(r->tree, buf_as_span(&r->text));
}

static bool is_surrogate(const char *at, const char *second_digits)
{
    return strncasecmp(at, "\\ud", 3) == 0 && strchr(second_digits, at[3]) != NULL;
}

/* gojson_string would replace it in silence. `json` is valid. */
static const char *find_half_character(const char *json)
{
    for (const char *at = json; (at = strchr(at, '\\')) != NULL; at += 2) {
        if (is_surrogate(at, "89abAB") && is_surrogate(at + 6, "cdefCDEF"))
            at += 6;
        else if (is_surrogate(at, "89abABcdefCDEF"))
            return at;
    }
    return NULL;
}

static bool refuse_at(struct reader *r, const char *at, const char *reason)
{
    r->tree->line = line_counter_move(&r->lines, at);
    return source_tree_refuse(r->tree, "%s", reason);
}

static bool check(struct reader *r, struct span text)
{
    size_t end;

    if (!gojson_check_first(text, &end, &r->text))
        return refuse_at(r, text.ptr + num_min(end, text.len - 1), buf_cstr(&r->text));
    end += strspn(text.ptr + end, " \t\r\n");
    if (end < text.len)
        return refuse_at(r, text.ptr + end,
                         "more text follows the JSON value; lines of export are for copse import");
    if (gojson_kind(&r->walk) != GOJSON_OBJECT)
        return refuse_at(r, r->walk.rest.ptr, "the top must be a map, such as {\"port\": 80}");

    const char *half = find_half_character(text.ptr);

    return half == NULL || refuse_at(r, half, "an escape has only half of a surrogate pair");
}

/* Returns the end of the comment that begins at `at`, or NULL. */
static const char *find_comment_end(const char *at)
{
    if (at[1] == '/')
        return strchr(at, '\n');

    const char *end = at[1] == '*' ? strstr(at + 2, "*/") : NULL;

    return end != NULL ? end + 2 : NULL;
}

/* Line ends stay, for the numbers in messages. Stops at what is wrong anyway. */
static void blank_out_comments(char *at)
{
    for (bool in_string = false; *at != '\0';) {
        if (in_string || *at != '/') {
            in_string = in_string != (*at == '"');
            at += *at == '\\' ? 2 : 1;
            continue;
        }

        const char *end = find_comment_end(at);

        if (end == NULL)
            return;
        for (; at < end; at++)
            *at = *at == '\n' ? '\n' : ' ';
    }
}

bool source_read_json(struct source_tree *t, struct span text)
{
    char *json = mem_strdup(text.ptr);
    struct reader r = {.tree = t, .walk = {{json, text.len}}, .lines = {json, 1}};

    blank_out_comments(json);

    bool good = check(&r, r.walk.rest) && read_value(&r);

    buf_fini(&r.text);
    mem_free(json);
    return good;
}
