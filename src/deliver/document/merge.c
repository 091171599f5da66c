/* All layers are merged at once, so each node is looked at once, however many layers there are. */
#include "deliver/document/merge.h"

#include "base/mem.h"

#include <stdlib.h>

/* A value in one of the maps that are merged. */
struct member {
    const struct document_node *node;
    size_t position;      /* among all members, layer after layer */
    size_t name_position; /* of the first member with that name */
};

static int by_name(const void *a, const void *b)
{
    const struct member *x = a, *y = b;
    int order = span_cmp(x->node->name, y->node->name);

    return order != 0 ? order : (x->position > y->position) - (x->position < y->position);
}

static int by_name_position(const void *a, const void *b)
{
    const struct member *x = a, *y = b;

    if (x->name_position != y->name_position)
        return x->name_position > y->name_position ? 1 : -1;
    return (x->position > y->position) - (x->position < y->position);
}

/* Returns the values of all maps. Those with one name follow each other, the lowest layer first. */
static const struct document_node **group_by_name(const struct document_node *const *maps,
                                                  size_t maps_count, size_t *count)
{
    size_t total = 0;

    for (size_t i = 0; i < maps_count; i++) {
        DOCUMENT_EACH (child, maps[i])
            total++;
    }

    struct member *members = mem_alloc((total + 1) * sizeof(*members));
    const struct document_node **grouped =
        mem_alloc((total + 1) * sizeof(const struct document_node *));

    for (size_t i = 0, at = 0; i < maps_count; i++) {
        DOCUMENT_EACH (child, maps[i]) {
            members[at] = (struct member){child, at, at};
            at++;
        }
    }
    qsort(members, total, sizeof(*members), by_name);
    for (size_t i = 1; i < total; i++) {
        if (span_eq(members[i].node->name, members[i - 1].node->name))
            members[i].name_position = members[i - 1].name_position;
    }
    qsort(members, total, sizeof(*members), by_name_position);
    for (size_t i = 0; i < total; i++)
        grouped[i] = members[i].node;
    mem_free(members);
    *count = total;
    return grouped;
}

/* In YAML, `site:` with only comments below it is a null. */
static void warn_if_wiped(struct document *out, const struct document_node *before,
                          const struct document_node *last)
{
    if (last->kind == DOCUMENT_NULL && last->is_unquoted && last->text.len == 0 &&
        before->count > 1)
        document_warn(out, "this name has no value, which removes all that earlier layers have "
                           "below it; remove the line, or write null or !reset if that is meant");
}

static bool merge_members(struct document *out, const struct document_node *const *maps,
                          size_t maps_count)
{
    size_t count;
    const struct document_node **grouped = group_by_name(maps, maps_count, &count);
    bool good = true;

    for (size_t start = 0, end = 0; good && start < count; start = end) {
        while (end < count && span_eq(grouped[end]->name, grouped[start]->name))
            end++;
        good = document_merge(out, grouped + start, end - start);
    }
    mem_free(grouped);
    return good;
}

static bool copy_members(struct document *out, const struct document_node *parent)
{
    DOCUMENT_EACH (child, parent) {
        if (!document_merge(out, &child, 1))
            return false;
    }
    return true;
}

bool document_merge(struct document *out, const struct document_node *const *layers, size_t count)
{
    const struct document_node *last = layers[count - 1];
    size_t maps = 0; /* at the end: what is no map hides all layers before it */

    if (last->is_reset)
        return true;
    out->place = last->place;
    if (count > 1)
        warn_if_wiped(out, layers[count - 2], last);
    if (!document_add(out, *last))
        return false;
    if (!document_is_container(last))
        return true;
    while (maps < count && layers[count - 1 - maps]->kind == DOCUMENT_MAP)
        maps++;
    if (maps > 1 ? !merge_members(out, layers + count - maps, maps) : !copy_members(out, last))
        return false;
    document_close(out);
    return true;
}
