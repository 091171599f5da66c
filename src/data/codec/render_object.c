#include "data/codec/render_object.h"

#include "base/json/jsonw.h"
#include "base/mem.h"
#include "base/num.h"
#include "data/store/node.h"

#include <inttypes.h>
#include <stdio.h>

/* A longer value is rendered in parts, because JSON can make it six times larger. */
#define VALUE_PART_BYTES 8192

/* A directory that is open. Users choose the depth of a tree, so the walks do not recurse. */
struct level {
    const struct node *dir;
    struct read_cursor cursor;
    bool is_list;
    uint64_t written; /* children */
};

struct render_object {
    const struct node *top; /* NULL once it is open */
    struct level *levels;
    size_t n_levels;
    struct span unfinished; /* what is left of a long value */
};

static struct level *open_level(struct render_object *o, const struct node *dir)
{
    o->levels = mem_grow(o->levels, o->n_levels, sizeof(*o->levels));

    struct level *l = &o->levels[o->n_levels++];

    *l = (struct level){.dir = dir};
    read_children(&l->cursor, dir);
    return l;
}

static const struct node *next_child(struct level *l)
{
    const struct node *n;

    do
        n = read_next(&l->cursor);
    while (n != NULL && node_is_own_in(l->dir, n));
    return n;
}

bool render_object_is_possible(const struct node *dir, struct buf *path)
{
    struct render_object walk = {0};
    const struct node *binary = NULL;

    open_level(&walk, dir);
    while (binary == NULL && walk.n_levels > 0) {
        const struct node *n = next_child(&walk.levels[walk.n_levels - 1]);

        if (n == NULL)
            walk.n_levels--;
        else if (!jsonw_is_utf8(node_name(n)) || (!node_is_dir(n) && !jsonw_is_utf8(node_value(n))))
            binary = n;
        else if (node_is_dir(n))
            open_level(&walk, n);
    }
    for (size_t i = 1; i <= walk.n_levels; i++) {
        buf_char(path, '/');
        buf_span(path, node_name(i < walk.n_levels ? walk.levels[i].dir : binary));
    }
    mem_free(walk.levels);
    return binary == NULL;
}

struct render_object *render_object_new(const struct node *dir)
{
    return mem_dup(&(struct render_object){.top = dir}, sizeof(struct render_object));
}

void render_object_free(struct render_object *o)
{
    if (o == NULL)
        return;
    mem_free(o->levels);
    mem_free(o);
}

/* Returns the child of `dir` that is named by this number, or NULL. */
static const struct node *item_at(const struct node *dir, uint64_t position)
{
    char name[24];
    struct read_cursor c;

    snprintf(name, sizeof(name), "%" PRIu64, position);
    return read_children_from(&c, dir, span_of(name)) ? read_next(&c) : NULL;
}

/* Names are unique, so n + 1 numbers that are all at most n are those from 0 to n. */
static bool is_list(const struct node *dir)
{
    struct level l = {.dir = dir};
    uint64_t count = 0, highest = 0, position;

    read_children(&l.cursor, dir);
    for (const struct node *n; (n = next_child(&l)) != NULL; count++) {
        struct span name = node_name(n);

        if (!num_u64(name, &position) || (name.len > 1 && name.ptr[0] == '0'))
            return false;
        highest = num_max(highest, position);
    }
    return highest < count;
}

static void continue_value(struct render_object *o, struct buf *b)
{
    size_t bytes = num_min(o->unfinished.len, VALUE_PART_BYTES);

    jsonw_text_part(b, span_make(o->unfinished.ptr, bytes));
    o->unfinished = span_from(o->unfinished, bytes);
    if (o->unfinished.len == 0)
        buf_char(b, '"');
}

static void begin_node(struct render_object *o, struct buf *b, const struct node *n)
{
    if (node_is_dir(n)) {
        struct level *l = open_level(o, n);

        l->is_list = is_list(n);
        buf_char(b, l->is_list ? '[' : '{');
    } else {
        buf_char(b, '"');
        o->unfinished = node_value(n);
        continue_value(o, b);
    }
}

static void begin_line(const struct render_object *o, struct buf *b)
{
    buf_char(b, '\n');
    for (size_t i = 0; i < o->n_levels; i++)
        buf_lit(b, "  ");
}

/* Writes one child, or the end of the directory. */
static void step(struct render_object *o, struct buf *b)
{
    struct level *l = &o->levels[o->n_levels - 1];
    const struct node *child = l->is_list ? item_at(l->dir, l->written) : next_child(l);

    if (child == NULL) {
        o->n_levels--;
        if (l->written > 0)
            begin_line(o, b);
        buf_char(b, l->is_list ? ']' : '}');
        return;
    }
    if (l->written++ > 0)
        buf_char(b, ',');
    begin_line(o, b);
    if (!l->is_list) {
        jsonw_text(b, node_name(child));
        buf_lit(b, ": ");
    }
    begin_node(o, b, child);
}

bool render_object_more(struct render_object *o, struct buf *b, size_t max)
{
    size_t before = b->len;

    if (o->top != NULL)
        begin_node(o, b, o->top);
    o->top = NULL;
    while (o->n_levels > 0) {
        if (b->len > before && b->len - before >= max)
            return true;
        if (o->unfinished.len > 0)
            continue_value(o, b);
        else
            step(o, b);
    }
    buf_char(b, '\n');
    return false;
}
