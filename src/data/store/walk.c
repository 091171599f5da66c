#include "data/store/walk.h"

#include "data/store/node.h"
#include "data/store/path.h"

struct walk_level {
    struct read_cursor cursor;
    size_t path_len;
};

static void enter(struct walk *w, const struct node *dir)
{
    w->levels = mem_grow(w->levels, w->depth, sizeof *w->levels);
    struct walk_level *level = &w->levels[w->depth++];
    level->path_len = w->path.len;
    read_children(&level->cursor, dir);
}

void walk_begin(struct walk *w, const struct node *top, struct span path)
{
    *w = (struct walk){0};
    if (!path_is_root(path))
        buf_span(&w->path, path);
    enter(w, top);
}

const struct node *walk_next(struct walk *w)
{
    for (; w->depth > 0; w->depth--) {
        struct walk_level *level = &w->levels[w->depth - 1];
        const struct node *n = read_next(&level->cursor);
        if (n == NULL)
            continue;
        w->path.len = level->path_len;
        buf_char(&w->path, '/');
        buf_span(&w->path, node_key(n));
        if (node_is_dir(n))
            enter(w, n);
        return n;
    }
    return NULL;
}

void walk_fini(struct walk *w)
{
    buf_fini(&w->path);
    mem_free(w->levels);
}
