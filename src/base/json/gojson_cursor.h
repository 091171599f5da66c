/* Reads JSON text from left to right, as gojson_walk does. But the text may be cut off or invalid,
 * and a string without escapes is not copied. Pure.
 *
 * At the end of the text or at a mistake, the cursor stops, and all further calls return nothing.
 * So a caller reads a whole unit, such as an object, and only then looks at `state`. Commas between
 * items are passed, but not checked. */
#pragma once

#include "base/buf.h"

enum gojson_cursor_state {
    GOJSON_CURSOR_GOOD,
    GOJSON_CURSOR_CUT,       /* more text might have made it valid */
    GOJSON_CURSOR_MALFORMED, /* no further text can */
};

/* Set the first two fields, and zero the rest. */
struct gojson_cursor {
    struct span rest;
    bool is_checked; /* the text has passed gojson_check, so values need no second check */
    enum gojson_cursor_state state;
    struct buf name; /* of a member, if it has escapes */
};

void gojson_cursor_fini(struct gojson_cursor *c);

/* Only the first reason to stop counts. */
static inline void gojson_cursor_stop(struct gojson_cursor *c, enum gojson_cursor_state state)
{
    if (c->state == GOJSON_CURSOR_GOOD)
        c->state = state;
    c->rest.len = 0;
}

/* Returns the first byte after any blanks, or 0 if the cursor has stopped. */
static inline char gojson_cursor_peek(struct gojson_cursor *c)
{
    for (; c->rest.len > 0; c->rest = span_from(c->rest, 1)) {
        char byte = c->rest.ptr[0];

        if (byte > ' ' || (byte != ' ' && byte != '\n' && byte != '\t' && byte != '\r'))
            return byte;
    }
    gojson_cursor_stop(c, GOJSON_CURSOR_CUT);
    return 0;
}

/* Passes `mark`, such as a brace, if that is next. */
static inline bool gojson_cursor_take(struct gojson_cursor *c, char mark)
{
    if (gojson_cursor_peek(c) != mark)
        return false;
    c->rest = span_from(c->rest, 1);
    return true;
}

/* Within an array, returns true before an item. At the end, it passes the bracket. */
bool gojson_cursor_next_item(struct gojson_cursor *c);
/* The same within an object. It passes the member's `name`, which is valid until the next one. */
bool gojson_cursor_next_member(struct gojson_cursor *c, struct span *name);

/* Passes the next value, of any kind, and returns its text. */
struct span gojson_cursor_raw(struct gojson_cursor *c);
/* Passes the next value, and returns 0 unless that is a whole number that fits. */
uint64_t gojson_cursor_u64(struct gojson_cursor *c);
int64_t gojson_cursor_i64(struct gojson_cursor *c);

struct gojson_string {
    struct span bytes;
    bool exists; /* the value was a string */
    /* It has a U+FFFD that the text did not have as such. Go writes the escape \ufffd only in place
     * of a byte that is not UTF-8, and the character itself without an escape. */
    bool has_replacement;
};

/* Passes the next value. The bytes of a string are in the text, or replace those of `scratch`. */
struct gojson_string gojson_cursor_string(struct gojson_cursor *c, struct buf *scratch);
