#include "client/tree/listed_names.h"

#include "base/json/gojson.h"
#include "base/json/gojson_walk.h"

#define TOP_DEPTH 2 /* of the node that was asked for */

/* Servers write "key" and "dir" before "nodes", so a name can be printed at the next brace. */
static void add_line(struct listed_names *n, struct buf *out)
{
    bool is_blue = n->is_dir && n->colour;

    if (n->key.len > 0 && (n->depth > TOP_DEPTH || !n->is_dir)) {
        buf_span(out, is_blue ? SPAN("\033[1;34m") : SPAN(""));
        buf_span(out, buf_as_span(&n->key));
        buf_span(out, is_blue ? SPAN("\033[0m") : SPAN(""));
        buf_span(out, n->is_dir && n->slash ? SPAN("/\n") : SPAN("\n"));
    }
    buf_clear(&n->key);
    n->is_dir = false;
}

static void end_string(struct listed_names *n)
{
    struct span string = buf_as_span(&n->string);
    struct buf why = {0};

    if (!n->is_value)
        n->member = span_eq(string, SPAN("\"key\""))   ? MEMBER_KEY
                    : span_eq(string, SPAN("\"dir\"")) ? MEMBER_DIR
                                                       : MEMBER_OTHER;
    else if (n->member == MEMBER_KEY && gojson_check(string, &why))
        gojson_string(&(struct gojson_walk){string}, &n->key);
    buf_fini(&why);
    buf_clear(&n->string);
}

/* Returns the rest of the piece after the string. `from` is 1 to pass its first quote. */
static struct span take_string(struct listed_names *n, struct span piece, size_t from)
{
    size_t end = from;

    while (end < piece.len && (n->is_escaped || piece.ptr[end] != '"'))
        n->is_escaped = piece.ptr[end++] == '\\' && !n->is_escaped;
    n->in_string = end == piece.len;
    end += !n->in_string;
    if (!n->is_value || n->member == MEMBER_KEY)
        buf_add(&n->string, piece.ptr, end);
    if (!n->in_string)
        end_string(n);
    return span_from(piece, end);
}

void listed_names_take(struct listed_names *n, struct span piece, struct buf *out)
{
    while (piece.len > 0) {
        char c = piece.ptr[0];

        if (n->in_string || c == '"') {
            piece = take_string(n, piece, !n->in_string);
            continue;
        }
        if (c == '{' || (c == '}' && n->depth > 0)) {
            add_line(n, out);
            n->depth = c == '{' ? n->depth + 1 : n->depth - 1;
            n->has_node = n->has_node || n->depth == TOP_DEPTH;
            n->is_complete = n->has_node && n->depth == 0;
        }
        if (c == ':' || c == ',' || c == '{')
            n->is_value = c == ':';
        else if (c == 't' && n->member == MEMBER_DIR)
            n->is_dir = true;
        piece = span_from(piece, 1);
    }
}

void listed_names_fini(struct listed_names *n)
{
    buf_fini(&n->string);
    buf_fini(&n->key);
}
