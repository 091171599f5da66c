/* Content as environment variables: see variables.h. */
#include "cli/pull/variables.h"

#include "base/mem.h"
#include "base/text_quote.h"

#include <ctype.h>
#include <stdlib.h>

static void add_name(struct buf *name, struct span path, bool upcase)
{
    for (size_t i = 0; i < path.len; i++) {
        unsigned char c = (unsigned char)path.ptr[i];

        if (isalnum(c))
            buf_char(name, (char)(upcase ? toupper(c) : c));
        else if ((c & 0xc0) != 0x80) /* once for all bytes of a UTF-8 character */
            buf_char(name, '_');
    }
}

static int compare_name(const void *name, const void *item)
{
    const struct variable *variable = item;

    return span_cmp(*(const struct span *)name, buf_as_span(&variable->name));
}

static int compare_variables(const void *a, const void *b)
{
    const struct variable *first = a;
    struct span name = buf_as_span(&first->name);

    return compare_name(&name, b);
}

static int refuse_pair(const struct variable *first, const struct variable *second, struct err *e)
{
    struct buf problem = {0};

    buf_lit(&problem, "gives the same variable as ");
    text_quote(&problem, second->node->key);

    int rc = content_refuse(first->node->key, buf_cstr(&problem), e);

    buf_fini(&problem);
    return rc;
}

int variables_from(const struct content *top, bool upcase, struct variables *out, struct err *e)
{
    *out = (struct variables){.items = mem_zalloc(top->count * sizeof(*out->items))};
    for (const struct content *node = top; node < top + top->count; node++) {
        if (node->is_dir)
            continue;

        struct variable *v = &out->items[out->count++];

        v->node = node;
        add_name(&v->name, node == top ? content_name(node) : content_path(top, node), upcase);
        if (isdigit((unsigned char)buf_cstr(&v->name)[0]))
            return content_refuse(node->key, "the name of a variable cannot begin with a digit", e);
        if (node->value.len > 0 && memchr(node->value.ptr, '\0', node->value.len) != NULL)
            return content_refuse(node->key, "the value has a NUL, which a variable cannot hold",
                                  e);
    }
    qsort(out->items, out->count, sizeof(*out->items), compare_variables);
    for (size_t i = 1; i < out->count; i++) {
        if (compare_variables(&out->items[i - 1], &out->items[i]) == 0)
            return refuse_pair(&out->items[i - 1], &out->items[i], e);
    }
    return 0;
}

bool variables_have(const struct variables *v, struct span name)
{
    return bsearch(&name, v->items, v->count, sizeof(*v->items), compare_name) != NULL;
}

static bool needs_quotes(struct span value)
{
    for (size_t i = 0; i < value.len; i++) {
        if (!isalnum((unsigned char)value.ptr[i]) && strchr("_./:@,+=-", value.ptr[i]) == NULL)
            return true;
    }
    return false;
}

void variables_write(const struct variables *v, struct buf *out)
{
    for (size_t i = 0; i < v->count; i++) {
        struct span value = v->items[i].node->value;
        const char *quote = needs_quotes(value) ? "\"" : "";

        buf_span(out, buf_as_span(&v->items[i].name));
        buf_printf(out, "=%s", quote);
        for (size_t at = 0; at < value.len; at++) {
            if (strchr("\\\"$`", value.ptr[at]) != NULL)
                buf_char(out, '\\');
            buf_char(out, value.ptr[at]);
        }
        buf_printf(out, "%s\n", quote);
    }
}

void variables_fini(struct variables *v)
{
    for (size_t i = 0; i < v->count; i++)
        buf_fini(&v->items[i].name);
    mem_free(v->items);
}
