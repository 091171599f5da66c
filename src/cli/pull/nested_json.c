/* Content as indented JSON: see nested_json.h. */
#include "cli/pull/nested_json.h"

#include "base/json/jsonw.h"
#include "base/mem.h"
#include "base/num.h"

#define INDENT 2

/* "01" is a name and no position. */
static bool read_position(const struct content *node, uint64_t *position)
{
    struct span name = content_name(node);

    return num_u64(name, position) && (name.len == 1 || name.ptr[0] != '0');
}

static bool is_list(const struct content *dir, size_t children)
{
    uint64_t position;

    for (const struct content *child = dir + 1; child < dir + dir->count; child += child->count) {
        if (!read_position(child, &position) || position >= children)
            return false;
    }
    return true;
}

static void write_node(const struct content *node, int indent, struct buf *out);

static void write_directory(const struct content *dir, int indent, struct buf *out)
{
    size_t children = 0;
    uint64_t position = 0;

    for (const struct content *child = dir + 1; child < dir + dir->count; child += child->count)
        children++;

    const struct content **ordered = mem_alloc(children * sizeof(const struct content *));
    bool as_list = is_list(dir, children);

    for (const struct content *child = dir + 1; child < dir + dir->count; child += child->count) {
        if (as_list)
            (void)read_position(child, &position);
        ordered[position++] = child;
    }
    buf_char(out, as_list ? '[' : '{');
    for (size_t i = 0; i < children; i++) {
        buf_printf(out, "%s\n%*s", i > 0 ? "," : "", indent + INDENT, "");
        if (!as_list) {
            jsonw_text(out, content_name(ordered[i]));
            buf_lit(out, ": ");
        }
        write_node(ordered[i], indent + INDENT, out);
    }
    buf_printf(out, "\n%*s%c", indent, "", as_list ? ']' : '}');
    mem_free(ordered);
}

static void write_node(const struct content *node, int indent, struct buf *out)
{
    if (!node->is_dir)
        jsonw_text(out, node->value);
    else if (node->count == 1)
        buf_lit(out, "{}");
    else
        write_directory(node, indent, out);
}

int nested_json_write(const struct content *top, struct buf *out, struct err *e)
{
    for (size_t i = 0; i < top->count; i++) {
        if (!jsonw_is_utf8(top[i].value))
            return content_refuse(top[i].key, "the value is not UTF-8, which JSON cannot hold", e);
    }
    write_node(top, 0, out);
    buf_char(out, '\n');
    return 0;
}
