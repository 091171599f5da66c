#include "deliver/pull/misnamed_modes.h"

#include "client/terminal/preview.h"
#include "client/tree/key_path.h"

#include <stdlib.h>

#define READ_BY_OTHERS (S_IRGRP | S_IROTH)

/* A file, as a directory and a path below it. */
struct location {
    struct span dir, path;
};

struct search {
    const struct files_access *access;
    const struct files_rule *rule; /* matches no file */
    const struct tree_node *content;
    struct span dir, real_dir; /* that holds the files: as it was given, and as an absolute path */
    struct buf path;           /* of the file at hand, below that directory */
};

/* Splits `whole` before its last `count` names. */
static struct location split(struct span whole, size_t count)
{
    size_t start = whole.len;

    while (start > 0 && (whole.ptr[start - 1] != '/' || --count > 0))
        start--;
    return (struct location){span_trim_end(span_make(whole.ptr, start), "/"),
                             span_from(whole, start)};
}

static struct span without_dot(struct span path)
{
    return span_from(path, span_starts(path, SPAN("./")) ? 2 : 0);
}

/* Whether the pattern spells out the last names of the directory, and then matches the path. A
 * wildcard in place of those names may be meant for a subdirectory. */
static bool matches_with_directory(struct span pattern, struct location file)
{
    SCOPED(buf) rest = {0};

    pattern = without_dot(pattern);
    for (struct span dir = file.dir; dir.len > 0; span_cut(&dir, '/')) {
        if (!span_starts(pattern, dir) || !span_starts(span_from(pattern, dir.len), SPAN("/")))
            continue;
        buf_clear(&rest);
        buf_char(&rest, '.');
        buf_span(&rest, span_from(pattern, dir.len));
        if (files_rule_matches(&(struct files_rule){.pattern = buf_as_span(&rest)}, file.path))
            return true;
    }
    return false;
}

/* `origin` is the key or the template that the file is made of. */
static bool is_meant(const struct search *s, struct span origin)
{
    struct span pattern = s->rule->pattern, path = buf_as_span(&s->path);
    const struct location source = split(origin, key_path_depth(path) + 1);

    return matches_with_directory(pattern, (struct location){s->dir, path}) ||
           matches_with_directory(pattern, (struct location){s->real_dir, path}) ||
           matches_with_directory(pattern, (struct location){source.dir, path}) ||
           matches_with_directory(pattern, source) || files_rule_matches(s->rule, source.path);
}

static int check_file(struct search *s, struct span origin, struct err *e)
{
    const char *path = buf_cstr(&s->path);
    const struct files_rule *winner = files_access_rule(s->access, span_of(path));

    if ((winner != NULL && winner > s->rule) || !is_meant(s, origin))
        return 0;

    const struct tree_node *top = s->content;
    const struct tree_node *file = top->is_dir ? content_find(top, buf_as_span(&s->path)) : top;
    const struct files_rights open = {.mode = S_IWUSR | S_IRUSR | READ_BY_OTHERS};
    mode_t mode = files_access_apply(s->access, top, file, path, open, true).mode;
    SCOPED(buf) text = {0};

    if ((mode & ~s->rule->mode & READ_BY_OTHERS) == 0)
        return 0;
    buf_lit(&text, "the pattern ");
    preview_text(&text, s->rule->pattern);
    buf_lit(&text, " would not close this file, because --mode uses the names of delivered files, "
                   "without the destination. To close it, add ");
    delivery_settings_add_mode(&text, span_of(path), s->rule->mode);
    buf_printf(&text, " as the last --mode. To leave it open, give that pattern the mode %o", mode);
    return content_refuse(span_of(path), buf_cstr(&text), e);
}

static int check_directory(struct search *s, const struct document_node *dir, struct err *e)
{
    size_t bytes = s->path.len;

    DOCUMENT_EACH (child, dir) {
        s->path.len = bytes;
        if (bytes > 0)
            buf_char(&s->path, '/');
        buf_span(&s->path, child->name);

        int rc = child->kind == DOCUMENT_MAP ? check_directory(s, child, e)
                                             : check_file(s, child->place.origin, e);

        if (rc != 0)
            return rc;
    }
    return 0;
}

static bool matches_a_file(const struct files_rule *rule, const struct tree_node *top,
                           struct span name)
{
    for (const struct tree_node *node = top; node < top + top->count; node++) {
        if (!node->is_dir && files_rule_matches(rule, top->is_dir ? content_path(top, node) : name))
            return true;
    }
    return false;
}

/* Appends nothing if the directory is missing. */
static void add_real_path(struct buf *out, struct span dir)
{
    SCOPED(buf) given = {0};

    buf_span(&given, dir.len > 0 ? dir : SPAN("."));

    char *real = realpath(buf_cstr(&given), NULL);

    buf_span(out, real != NULL ? span_of(real) : SPAN(""));
    free(real);
}

int misnamed_modes_check(const struct files_access *access, const struct rendering *rendering,
                         struct span dest, struct err *e)
{
    const struct tree_node *top = rendering->content;
    const struct document_node *made =
        rendering->rendered.count > 0 ? rendering->rendered.nodes : rendering->layers.result->nodes;
    const struct location last = split(span_trim_end(dest, "/"), 1);
    SCOPED(buf) real_dir = {0};
    int rc = 0;

    if (!top->is_dir && span_ends(dest, SPAN("/"))) /* the delivery refuses a file without a name */
        return 0;
    for (size_t i = 0; rc == 0 && i < access->rules_count; i++) {
        const struct files_rule *rule = &access->rules[i];

        if ((rule->mode & READ_BY_OTHERS) == READ_BY_OTHERS || matches_a_file(rule, top, last.path))
            continue;
        buf_clear(&real_dir);
        add_real_path(&real_dir, last.dir);
        if (top->is_dir)
            buf_printf(&real_dir, "/%.*s", (int)last.path.len, last.path.ptr);

        struct search s = {.access = access,
                           .rule = rule,
                           .content = top,
                           .dir = top->is_dir ? span_trim_end(dest, "/") : last.dir,
                           .real_dir = buf_as_span(&real_dir)};

        buf_span(&s.path, top->is_dir ? SPAN("") : last.path);
        rc = top->is_dir ? check_directory(&s, made, e) : check_file(&s, top->key, e);
        buf_fini(&s.path);
    }
    return rc;
}
