#include "base/json/gojson_cursor.h"

#include "base/json/gojson.h"
#include "base/json/gojson_walk.h"
#include "base/json/jsonw.h"
#include "base/num.h"

#define REPLACEMENT SPAN("\xef\xbf\xbd")

void gojson_cursor_fini(struct gojson_cursor *c)
{
    buf_fini(&c->name);
}

static struct span pass(struct gojson_cursor *c, size_t bytes)
{
    struct span passed = span_make(c->rest.ptr, bytes);

    c->rest = span_from(c->rest, bytes);
    return passed;
}

/* Returns the length of the next value, or 0 if the cursor has stopped. Something must follow the
 * value, because a number at the end of the text may have more digits. */
static size_t measure_value(struct gojson_cursor *c)
{
    SCOPED(buf) why = {0};
    size_t end;
    bool is_valid = gojson_check_first(c->rest, &end, &why);

    if (is_valid && end < c->rest.len)
        return end;
    gojson_cursor_stop(c, end < c->rest.len ? GOJSON_CURSOR_MALFORMED : GOJSON_CURSOR_CUT);
    return 0;
}

struct span gojson_cursor_raw(struct gojson_cursor *c)
{
    size_t digits = 0;

    (void)gojson_cursor_peek(c);

    /* Most are whole numbers, which need no scanner. */
    const struct span rest = c->rest;

    while (digits < rest.len && rest.ptr[digits] >= '0' && rest.ptr[digits] <= '9')
        digits++;
    if (digits > 0 && digits < rest.len && (rest.ptr[digits] == ',' || rest.ptr[digits] == '}'))
        return pass(c, digits);
    return pass(c, measure_value(c));
}

uint64_t gojson_cursor_u64(struct gojson_cursor *c)
{
    uint64_t number;

    return num_u64(gojson_cursor_raw(c), &number) ? number : 0;
}

int64_t gojson_cursor_i64(struct gojson_cursor *c)
{
    int64_t number;

    return num_i64(gojson_cursor_raw(c), &number) ? number : 0;
}

static size_t count_replacements(struct span text)
{
    size_t count = 0;

    while (text.len > 0) {
        const char *lead = memchr(text.ptr, REPLACEMENT.ptr[0], text.len);

        if (lead == NULL)
            break;
        text = span_from(text, (size_t)(lead - text.ptr));
        count += span_starts(text, REPLACEMENT);
        text = span_from(text, 1);
    }
    return count;
}

static struct gojson_string decode_string(struct gojson_cursor *c, struct buf *scratch)
{
    struct gojson_walk walk = {c->rest};

    if (!c->is_checked && measure_value(c) == 0)
        return (struct gojson_string){0};
    buf_clear(scratch);
    gojson_string(&walk, scratch);

    struct span text = pass(c, c->rest.len - walk.rest.len), bytes = buf_as_span(scratch);
    size_t replacements = count_replacements(bytes);

    return (struct gojson_string){.bytes = bytes,
                                  .exists = true,
                                  .has_replacement =
                                      replacements > 0 && replacements > count_replacements(text)};
}

/* Passes the string that begins at the cursor, if all its bytes stand for themselves. */
static inline bool take_plain_string(struct gojson_cursor *c, struct span *bytes)
{
    struct span inside = span_from(c->rest, 1);
    size_t length = jsonw_clean_bytes(inside);

    if (length == inside.len || inside.ptr[length] != '"')
        return false;
    *bytes = span_make(inside.ptr, length);
    c->rest = span_from(inside, length + 1);
    return true;
}

struct gojson_string gojson_cursor_string(struct gojson_cursor *c, struct buf *scratch)
{
    struct span bytes;

    if (gojson_cursor_peek(c) != '"') {
        (void)gojson_cursor_raw(c);
        return (struct gojson_string){0};
    }
    if (take_plain_string(c, &bytes))
        return (struct gojson_string){.bytes = bytes, .exists = true};
    return decode_string(c, scratch);
}

bool gojson_cursor_next_item(struct gojson_cursor *c)
{
    if (!gojson_cursor_take(c, ',') && gojson_cursor_take(c, ']'))
        return false;
    return c->state == GOJSON_CURSOR_GOOD;
}

bool gojson_cursor_next_member(struct gojson_cursor *c, struct span *name)
{
    if (!gojson_cursor_take(c, ',') && gojson_cursor_take(c, '}'))
        return false;
    if (gojson_cursor_peek(c) == '"') {
        if (!take_plain_string(c, name))
            *name = decode_string(c, &c->name).bytes;
        if (gojson_cursor_take(c, ':'))
            return true;
    }
    gojson_cursor_stop(c, GOJSON_CURSOR_MALFORMED);
    return false;
}
