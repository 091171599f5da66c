#include "cli/push/source_tree.h"

#include "base/json/jsonw.h"
#include "base/num.h"
#include "base/proto/limits.h"
#include "base/saved_text.h"
#include "base/text_quote.h"

#include <limits.h>
#include <stdarg.h>
#include <stdio.h>

#define SHOWN_BYTES 200 /* of a name in a message */

bool source_tree_refuse(struct source_tree *t, const char *fmt, ...)
{
    char reason[256];
    va_list args;

    va_start(args, fmt);
    (void)vsnprintf(reason, sizeof(reason), fmt, args);
    va_end(args);
    /* The name of the file stays in quotes only if it needs escapes. */
    text_quote(&t->error, span_of(t->file));
    if (t->error.len == strlen(t->file) + 2) {
        buf_clear(&t->error);
        buf_span(&t->error, span_of(t->file));
    }
    if (t->line > 0)
        buf_printf(&t->error, ":%u", t->line);
    buf_printf(&t->error, ": %s", reason);
    return false;
}

bool source_tree_refuse_text(struct source_tree *t, const char *before, struct span text,
                             const char *after)
{
    source_tree_refuse(t, "%s", before);
    text_quote(&t->error, span_make(text.ptr, num_min(text.len, SHOWN_BYTES)));
    buf_printf(&t->error, "%s%s", text.len > SHOWN_BYTES ? "..." : "", after);
    return false;
}

bool source_tree_refuse_size(struct source_tree *t)
{
    return source_tree_refuse(t, "too large: a source can have %d keys and %zu MiB",
                              SOURCE_KEYS_MAX, SOURCE_BYTES_MAX >> 20);
}

/* NULL if the name is good. pull must be able to make a file of it. */
static const char *find_fault(struct span name)
{
    if (name.len == 0)
        return " is empty";
    if (span_eq(name, SPAN(".")) || span_eq(name, SPAN("..")))
        return " cannot be a part of a key";
    if (name.len > NAME_MAX)
        return " is too long: the limit is 255 bytes";
    if (memchr(name.ptr, '/', name.len) != NULL)
        return " contains a slash; --format raw stores the file as one value";
    if (memchr(name.ptr, '\0', name.len) != NULL)
        return " contains NUL";
    return jsonw_is_utf8(name) ? NULL : " is not UTF-8";
}

bool source_tree_enter(struct source_tree *t, struct span name)
{
    const char *fault = find_fault(name);

    if (fault != NULL)
        return source_tree_refuse_text(t, "the name ", name, fault);
    buf_char(&t->key, '/');
    buf_span(&t->key, name);
    if (++t->depth <= LIMIT_PATH_DEPTH && t->key.len <= LIMIT_PATH_BYTES)
        return true;
    source_tree_refuse_text(t, "the key ", buf_as_span(&t->key), " is too long: ");
    buf_printf(&t->error, "the limit is %d bytes and %d levels", LIMIT_PATH_BYTES,
               LIMIT_PATH_DEPTH);
    return false;
}

bool source_tree_enter_item(struct source_tree *t, size_t position)
{
    char name[24];

    snprintf(name, sizeof(name), "%zu", position);
    return source_tree_enter(t, span_of(name));
}

void source_tree_leave(struct source_tree *t)
{
    const char *slash = memrchr(t->key.ptr, '/', t->key.len);

    t->key.len = (size_t)(slash - t->key.ptr);
    t->depth--;
}

static bool add(struct source_tree *t, enum tree_line_kind kind, struct span value, bool is_list)
{
    t->bytes += t->key.len + value.len;
    if (t->input.count > SOURCE_KEYS_MAX || t->bytes > SOURCE_BYTES_MAX)
        return source_tree_refuse_size(t);
    tree_input_add(&t->input, kind, buf_as_span(&t->key), value, t->line)->is_list = is_list;
    return true;
}

bool source_tree_add_value(struct source_tree *t, struct span value)
{
    if (t->depth == 0)
        return source_tree_refuse(t, "this is one value, but / is a directory; name another key");
    t->values++;
    return add(t, TREE_FILE, value, false);
}

bool source_tree_add_directory(struct source_tree *t, bool is_list)
{
    return add(t, TREE_DIR, SPAN(""), is_list);
}

bool source_tree_end(struct source_tree *t)
{
    tree_input_sort(&t->input);
    for (size_t i = 1; i < t->input.count; i++) {
        const struct tree_entry *a = &t->input.entries[i - 1], *b = a + 1;

        if (!span_eq(tree_entry_key(a), tree_entry_key(b)))
            continue;
        t->line = (uint32_t)num_max(a->line, b->line);
        source_tree_refuse_text(t, "duplicate name: ", tree_entry_key(b), " is already on line ");
        buf_u64(&t->error, num_min(a->line, b->line));
        return false;
    }
    t->line = 0;
    return true;
}

bool source_read_text(struct source_tree *t, source_reader *read, struct buf *text)
{
    if (!saved_text_clean(text))
        return source_tree_refuse(t, SAVED_TEXT_DAMAGED);
    if (text->len == 0 || text->ptr[text->len - 1] != '\n')
        buf_char(text, '\n');
    (void)buf_cstr(text);
    t->line = 1;
    for (struct span rest = buf_as_span(text); rest.len > 0; t->line++) {
        struct span line = span_cut(&rest, '\n');

        if (!jsonw_is_utf8(line) || memchr(line.ptr, '\0', line.len) != NULL)
            return source_tree_refuse(t, "this is not UTF-8 text; convert it, or use --format raw");
    }
    t->line = 1;
    return read(t, buf_as_span(text));
}

bool source_tree_init(struct source_tree *t, const char *file, struct span key)
{
    *t = (struct source_tree){.file = "KEY"};
    /* An unset variable in a script must not replace all keys. */
    if (key.len == 0)
        return source_tree_refuse(t, "it is empty; the root is /");
    while (key.len > 0) {
        struct span name = span_cut(&key, '/');

        if (name.len > 0 && !source_tree_enter(t, name))
            return false;
    }
    t->file = file;
    return true;
}

bool source_tree_read(struct source_tree *t, const struct opts *o)
{
    if (!source_tree_init(t, o->args[0], span_of(o->args[1])) ||
        !source_read_path(t, opts_get(o, "format")->text) || !source_tree_end(t))
        return false;
    return t->values > 0 || opts_flag(o, "allow-empty") ||
           source_tree_refuse(t, "it has no values; add --allow-empty if that is right");
}

void source_tree_fini(struct source_tree *t)
{
    buf_fini(&t->warnings);
    tree_input_fini(&t->input);
    buf_fini(&t->key);
    buf_fini(&t->error);
}
