#include "client/document/document.h"

#include "base/mem.h"
#include "base/num.h"
#include "base/proto/limits.h"
#include "base/text_quote.h"

#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

#define SHOWN_BYTES      200 /* of a name in a message */
#define EXACT_DIGITS_MAX 15  /* that a double always holds */

/* ---- messages ---- */

void document_place_write(const struct document_place *place, struct buf *out)
{
    size_t start = out->len;

    /* The origin stays in quotes only if it needs escapes. */
    text_quote(out, place->origin);
    if (out->len - start == place->origin.len + 2) {
        out->len = start;
        buf_span(out, place->origin);
    }
    if (place->line > 0)
        buf_printf(out, ":%u", place->line);
}

bool document_refuse(struct document *d, const char *fmt, ...)
{
    char reason[8 * SHOWN_BYTES];
    va_list args;

    va_start(args, fmt);
    (void)vsnprintf(reason, sizeof(reason), fmt, args);
    va_end(args);
    document_place_write(&d->place, &d->error);
    buf_printf(&d->error, ": %s",
               d->place.is_secret ? "the decrypted document has a mistake here" : reason);
    return false;
}

bool document_refuse_text(struct document *d, const char *before, struct span text,
                          const char *after)
{
    SCOPED(buf) quoted = {0};

    text_quote(&quoted, span_make(text.ptr, num_min(text.len, SHOWN_BYTES)));
    document_refuse(d, "%s%s%s%s", before, buf_cstr(&quoted), text.len > SHOWN_BYTES ? "..." : "",
                    after);
    return false;
}

bool document_refuse_size(struct document *d)
{
    d->place.is_secret = false; /* this reason tells nothing */
    return document_refuse(d, "too large: a source can have %d keys and %zu MiB",
                           DOCUMENT_NODES_MAX, DOCUMENT_BYTES_MAX >> 20);
}

void document_warn(struct document *d, const char *text)
{
    if (d->warnings_count++ > DOCUMENT_WARNINGS_MAX)
        return;
    if (d->warnings_count > DOCUMENT_WARNINGS_MAX)
        text = "more warnings follow from here on, and are not shown";
    else if (d->place.is_secret)
        text = "this line of the decrypted document may not be read as it is meant";
    document_place_write(&d->place, &d->warnings);
    buf_printf(&d->warnings, ": %s\n", text);
}

/* ---- building ---- */

/* Each node counts with its whole path, as a key would. That also bounds indented output. */
static size_t step_bytes(const struct document_node *node)
{
    return 1 + num_max(node->name.len, 1);
}

bool document_add(struct document *d, struct document_node node)
{
    d->bytes += d->path_bytes + step_bytes(&node) + node.text.len;
    if (!d->has_no_limits && (d->count > DOCUMENT_NODES_MAX || d->bytes > DOCUMENT_BYTES_MAX))
        return document_refuse_size(d);
    if (!d->has_no_limits && d->depth > LIMIT_PATH_DEPTH)
        return document_refuse(d, "more than %d levels", LIMIT_PATH_DEPTH);
    d->nodes = mem_grow(d->nodes, d->count, sizeof(*d->nodes));
    node.place = d->place;
    node.count = 1;
    if (document_is_container(&node)) {
        node.count = d->open; /* until it is closed, it remembers its parent there */
        d->open = (uint32_t)d->count;
        d->path_bytes += step_bytes(&node);
        d->depth++;
    }
    d->nodes[d->count++] = node;
    return true;
}

void document_close(struct document *d)
{
    struct document_node *node = &d->nodes[d->open];
    uint32_t parent = node->count;

    node->count = (uint32_t)d->count - d->open;
    d->open = parent;
    d->path_bytes -= step_bytes(node);
    d->depth--;
}

struct span document_keep(struct document *d, struct span text)
{
    return span_make(text_store_add(&d->texts, text, SPAN("")), text.len);
}

void document_fini(struct document *d)
{
    mem_free(d->nodes);
    buf_fini(&d->error);
    buf_fini(&d->warnings);
    text_store_fini(&d->texts);
    *d = (struct document){0};
}

static int by_name_and_line(const void *a, const void *b)
{
    const struct document_node *x = *(const struct document_node *const *)a;
    const struct document_node *y = *(const struct document_node *const *)b;
    int order = span_cmp(x->name, y->name);

    return order != 0 ? order : (x->place.line > y->place.line) - (x->place.line < y->place.line);
}

static bool refuse_duplicate(struct document *d, const struct document_node *first,
                             const struct document_node *second)
{
    char where[48] = " is there twice";

    if (first->place.line > 0 && span_eq(first->place.origin, second->place.origin))
        snprintf(where, sizeof(where), " is already on line %u", first->place.line);
    d->place = second->place;
    return document_refuse_text(d, "duplicate name: ", second->name, where);
}

const struct document_node **document_sort_children(const struct document_node *map, size_t *count)
{
    const struct document_node **sorted =
        mem_alloc(map->count * sizeof(const struct document_node *));

    *count = 0;
    DOCUMENT_EACH (child, map)
        sorted[(*count)++] = child;
    qsort(sorted, *count, sizeof(const struct document_node *), by_name_and_line);
    return sorted;
}

bool document_check_names(struct document *d, const struct document_node *map)
{
    size_t count;
    const struct document_node **sorted = document_sort_children(map, &count);
    bool good = true;

    for (size_t i = 1; good && i < count; i++) {
        if (span_eq(sorted[i - 1]->name, sorted[i]->name))
            good = refuse_duplicate(d, sorted[i - 1], sorted[i]);
    }
    mem_free(sorted);
    return good;
}

/* ---- reading ---- */

bool document_has_values(const struct document_node *top)
{
    for (size_t i = 0; i < top->count; i++) {
        if (!document_is_container(&top[i]))
            return true;
    }
    return false;
}

enum document_kind document_kind_of(struct span text)
{
    struct span digits = span_from(text, span_starts(text, SPAN("-")));
    uint64_t number;

    if (span_eq(text, SPAN("true")))
        return DOCUMENT_TRUE;
    if (span_eq(text, SPAN("false")))
        return DOCUMENT_FALSE;
    if (span_eq(text, SPAN("null")))
        return DOCUMENT_NULL;
    if (digits.len <= EXACT_DIGITS_MAX && num_u64(digits, &number) &&
        (digits.ptr[0] != '0' || text.len == 1))
        return DOCUMENT_NUMBER;
    return DOCUMENT_STRING;
}

bool document_position_of(struct span name, size_t *position)
{
    uint64_t number;

    if (!num_u64(name, &number) || number >= UINT32_MAX || (name.len > 1 && name.ptr[0] == '0'))
        return false;
    *position = (size_t)number;
    return true;
}
