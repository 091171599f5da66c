/* JSON as a document. Comments and trailing commas are allowed. */
#include "base/json/gojson.h"
#include "base/json/gojson_walk.h"
#include "base/mem.h"
#include "base/num.h"
#include "base/saved_text.h"
#include "client/document/read.h"

#define BLANKS " \t\r\n"

struct reader {
    struct document *out;
    struct gojson_walk walk;
    struct line_counter lines;
    struct buf text;
};

static bool read_value(struct reader *r, struct span name);

static struct span keep_text(struct reader *r)
{
    return document_keep(r->out, buf_as_span(&r->text));
}

static bool read_members(struct reader *r, bool is_list)
{
    gojson_enter(&r->walk);
    while (is_list ? gojson_next_item(&r->walk) : gojson_next_member(&r->walk, &r->text)) {
        r->out->place.line = line_counter_move(&r->lines, r->walk.rest.ptr);
        if (!read_value(r, is_list ? SPAN("") : keep_text(r)))
            return false;
    }
    document_close(r->out);
    return true;
}

static bool read_value(struct reader *r, struct span name)
{
    enum gojson_kind kind = gojson_kind(&r->walk);
    struct document_node node = {.name = name, .kind = DOCUMENT_STRING};

    if (kind == GOJSON_OBJECT || kind == GOJSON_ARRAY) {
        node.kind = kind == GOJSON_ARRAY ? DOCUMENT_LIST : DOCUMENT_MAP;
        return document_add(r->out, node) && read_members(r, kind == GOJSON_ARRAY);
    }
    if (kind == GOJSON_STRING) {
        buf_clear(&r->text);
        gojson_string(&r->walk, &r->text);
        node.text = keep_text(r);
    } else {
        node.text = document_keep(r->out, gojson_raw(&r->walk));
        node.kind = kind == GOJSON_NUMBER ? DOCUMENT_NUMBER : document_kind_of(node.text);
    }
    return document_add(r->out, node);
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
    r->out->place.line = line_counter_move(&r->lines, at);
    return document_refuse(r->out, "%s", reason);
}

static bool check(struct reader *r, struct span text)
{
    size_t end;

    if (!gojson_check_first(text, &end, &r->text))
        return refuse_at(r, text.ptr + num_min(end, text.len - 1), buf_cstr(&r->text));
    end += strspn(text.ptr + end, BLANKS);
    if (end < text.len)
        return refuse_at(r, text.ptr + end,
                         "more text follows the JSON value; lines of export are for copse import");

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

/* Only a comma after a value: [,] stays wrong. */
static void blank_out_trailing_commas(char *at)
{
    char before = '[';

    for (bool in_string = false; *at != '\0'; at += *at == '\\' ? 2 : 1) {
        in_string = in_string != (*at == '"');
        if (!in_string && *at == ',' && before != '[' && before != '{') {
            char next = at[1 + strspn(at + 1, BLANKS)];

            *at = next == ']' || next == '}' ? ' ' : ',';
        }
        if (strchr(BLANKS, *at) == NULL)
            before = *at;
    }
}

bool document_read_json(struct document *d, struct span name, struct span text)
{
    char *json = mem_strdup(text.ptr);
    struct reader r = {.out = d, .walk = {{json, text.len}}, .lines = {json, 1}};

    blank_out_comments(json);
    blank_out_trailing_commas(json);

    size_t start = strspn(json, BLANKS);

    if (start == text.len && strspn(text.ptr, BLANKS) < text.len) { /* only comments */
        start = 0;
        memcpy(json, "{}", 2);
    }

    bool good = check(&r, r.walk.rest);

    if (good) {
        d->place.line = line_counter_move(&r.lines, json + start);
        good = read_value(&r, name);
    }
    buf_fini(&r.text);
    mem_free(json);
    return good;
}
