#include "cli/tree/tree_input.h"

#include "base/clock.h"
#include "base/err.h"
#include "base/mem.h"
#include "base/proto/limits.h"
#include "cli/tree/key_path.h"

#include <errno.h>
#include <stdlib.h>
#include <unistd.h>

#define STEP_BYTES ((size_t)256 << 10)

struct input_reader {
    struct tree_input *in;
    int64_t now_ns;
    uint64_t line;
    struct buf strings, fault;
    struct buf *why;
};

static int64_t expires_ns(const struct lifetime *life, int64_t now_ns)
{
    if (life->kind == LIFE_UNLIMITED)
        return NEVER_EXPIRES;
    return life->kind == LIFE_UNTIL ? life->time : now_ns + life->time * NS_PER_S;
}

struct tree_entry *tree_input_add(struct tree_input *in, enum tree_line_kind kind, struct span key,
                                  struct span value, uint32_t line)
{
    if (in->count == in->room) {
        in->room = in->room > 0 ? 2 * in->room : 64;
        in->entries = mem_realloc(in->entries, in->room * sizeof(*in->entries));
    }
    in->entries[in->count] = (struct tree_entry){.text = text_store_add(&in->texts, key, value),
                                                 .key_bytes = (uint32_t)key.len,
                                                 .value_bytes = (uint32_t)value.len,
                                                 .line = line,
                                                 .kind = (uint8_t)kind,
                                                 .expires_ns = NEVER_EXPIRES};
    return &in->entries[in->count++];
}

static void add_line(struct input_reader *r, const struct tree_line *l)
{
    struct tree_input *in = r->in;

    if (l->kind == TREE_EXPORTED) {
        size_t bytes = (in->exported_count + 1) * sizeof(*in->exported);

        in->exported = mem_realloc(in->exported, bytes);
        in->exported[in->exported_count++] =
            span_make(text_store_add(&in->texts, l->key, SPAN("")), l->key.len);
        return;
    }
    tree_input_add(in, l->kind, l->key, l->value, (uint32_t)r->line)->expires_ns =
        expires_ns(&l->life, r->now_ns);
}

static int take_line(struct input_reader *r, struct span text)
{
    struct tree_line l;

    r->line++;
    if (text.len == 0)
        return 0;
    if (tree_line_read(text, &r->strings, &l, &r->fault)) {
        add_line(r, &l);
        return 0;
    }
    buf_printf(r->why, "line %llu: ", (unsigned long long)r->line);
    buf_span(r->why, buf_as_span(&r->fault));
    return ERR_MALFORMED;
}

/* Reads the complete lines of TEXT and removes them. */
static int take_lines(struct input_reader *r, struct buf *text, size_t searched)
{
    size_t from = 0;
    char *end;

    while ((end = memchr(text->ptr + searched, '\n', text->len - searched)) != NULL) {
        size_t at = (size_t)(end - text->ptr);
        int rc = take_line(r, span_make(text->ptr + from, at - from));

        if (rc != 0)
            return rc;
        from = searched = at + 1;
    }
    memmove(text->ptr, text->ptr + from, text->len - from);
    text->len -= from;
    if (text->len <= LIMIT_LINE_BYTES)
        return 0;
    buf_printf(r->why, "line %llu: longer than %zu bytes", (unsigned long long)r->line + 1,
               LIMIT_LINE_BYTES);
    return ERR_MALFORMED;
}

static int read_lines(struct input_reader *r, int fd)
{
    struct buf text = {0};
    int rc = 0;

    while (rc == 0) {
        buf_reserve(&text, STEP_BYTES);

        ssize_t n = read(fd, text.ptr + text.len, STEP_BYTES);

        if (n < 0 && errno != EINTR) {
            rc = -errno;
            buf_printf(r->why, "read the input: %s", strerror(errno));
        } else if (n == 0) {
            if (text.len > 0)
                rc = take_line(r, buf_as_span(&text));
            break;
        } else if (n > 0) {
            size_t searched = text.len;

            text.len += (size_t)n;
            rc = take_lines(r, &text, searched);
        }
    }
    buf_fini(&text);
    return rc;
}

/* ---- all of it together ---- */

static int by_key(const void *a, const void *b)
{
    return key_path_order(tree_entry_key(a), tree_entry_key(b));
}

/* The output of `export` is already sorted. */
void tree_input_sort(struct tree_input *in)
{
    for (size_t i = 1; i < in->count; i++) {
        if (by_key(&in->entries[i - 1], &in->entries[i]) > 0) {
            qsort(in->entries, in->count, sizeof(*in->entries), by_key);
            return;
        }
    }
}

static int refuse_pair(const struct tree_entry *a, const struct tree_entry *b, const char *what,
                       struct buf *why)
{
    const struct tree_entry *first = a->line < b->line ? a : b, *second = a->line < b->line ? b : a;

    buf_printf(why, "line %u: ", second->line);
    buf_span(why, tree_entry_key(second));
    buf_printf(why, " %s line %u", what, first->line);
    return ERR_MALFORMED;
}

static int check_pairs(const struct tree_input *in, struct buf *why)
{
    for (size_t i = 1; i < in->count; i++) {
        const struct tree_entry *a = &in->entries[i - 1], *b = &in->entries[i];

        if (by_key(a, b) == 0)
            return refuse_pair(a, b, "is already on", why);
        if (a->kind == TREE_FILE && key_path_is_below(tree_entry_key(b), tree_entry_key(a)))
            return refuse_pair(a, b, "needs a directory where there is a file, see", why);
    }
    return 0;
}

/* Sets dir_expires_ns of all entries, and drops those that have expired. */
static void apply_expirations(struct tree_input *in, int64_t now_ns)
{
    struct tree_entry *dirs = NULL; /* that contain the entry and expire; the innermost last */
    size_t depth = 0, room = 0, kept = 0;

    for (size_t i = 0; i < in->count; i++) {
        struct tree_entry *e = &in->entries[i];

        while (depth > 0 && !key_path_is_below(tree_entry_key(e), tree_entry_key(&dirs[depth - 1])))
            depth--;
        e->dir_expires_ns = depth > 0 ? dirs[depth - 1].dir_expires_ns : NEVER_EXPIRES;
        if (e->kind == TREE_DIR && e->expires_ns != NEVER_EXPIRES) {
            if (depth == room) {
                room = room > 0 ? 2 * room : 16;
                dirs = mem_realloc(dirs, room * sizeof(*dirs));
            }
            dirs[depth] = *e;
            if (e->expires_ns < e->dir_expires_ns)
                dirs[depth].dir_expires_ns = e->expires_ns;
            depth++;
        }
        if (e->expires_ns > now_ns && e->dir_expires_ns > now_ns)
            in->entries[kept++] = *e;
        else
            in->expired++;
    }
    in->count = kept;
    mem_free(dirs);
}

int tree_input_read(struct tree_input *in, int fd, int64_t now_ns, struct buf *why)
{
    struct input_reader r = {.in = in, .now_ns = now_ns, .why = why};

    *in = (struct tree_input){0};

    int rc = read_lines(&r, fd);

    buf_fini(&r.strings);
    buf_fini(&r.fault);
    if (rc != 0)
        return rc;
    tree_input_sort(in);
    rc = check_pairs(in, why);
    if (rc == 0)
        apply_expirations(in, now_ns);
    return rc;
}

void tree_input_fini(struct tree_input *in)
{
    text_store_fini(&in->texts);
    mem_free(in->entries);
    mem_free(in->exported);
    *in = (struct tree_input){0};
}
