#include "storage/etcd/accounts.h"

#include "base/json/gojson_object.h"
#include "base/proto/limits.h"
#include "data/store/edit.h"
#include "data/store/read.h"

/* A list of JSON as copse has it. */
struct list {
    struct gojson_walk json; /* zeroed: null */
    struct buf packed;
    struct texts texts;
};

static bool pack(struct list *list, struct buf *strings, size_t bytes_max)
{
    list->texts.null = list->json.rest.ptr == NULL;
    for (struct span text; gojson_next_item(&list->json); list->texts.n++) {
        if (!gojson_read(&list->json, (struct gojson_field){.text = &text}, strings))
            return false;
        texts_pack(&list->packed, text);
    }
    list->texts.packed = buf_as_span(&list->packed);
    return texts_good(&list->texts, bytes_max);
}

static bool add_user(struct accounts *a, struct span name, struct span value)
{
    struct buf strings = {0};
    struct span hash = {0};
    struct list roles = {0};
    const struct gojson_field user[] = {
        {"password", .text = &hash}, {"roles", .list = &roles.json}, {0}};
    bool ok = gojson_parse(value, (struct gojson_field){.object = user}, &strings) &&
              name.len <= LIMIT_ACCOUNT_NAME && hash.len <= LIMIT_HASH_BYTES &&
              pack(&roles, &strings, LIMIT_ACCOUNT_NAME) &&
              accounts_add_user(a, name, hash, roles.texts);
    buf_fini(&roles.packed);
    buf_fini(&strings);
    return ok;
}

static bool add_role(struct accounts *a, struct span name, struct span value)
{
    struct buf strings = {0};
    struct list read = {0}, write = {0};
    const struct gojson_field kv[] = {
        {"read", .list = &read.json}, {"write", .list = &write.json}, {0}};
    const struct gojson_field permissions[] = {{"kv", .object = kv}, {0}};
    const struct gojson_field role[] = {{"permissions", .object = permissions}, {0}};
    bool ok = gojson_parse(value, (struct gojson_field){.object = role}, &strings) &&
              name.len <= LIMIT_ACCOUNT_NAME && pack(&read, &strings, LIMIT_PATTERN_BYTES) &&
              pack(&write, &strings, LIMIT_PATTERN_BYTES) &&
              accounts_add_role(a, name, read.texts, write.texts);
    buf_fini(&read.packed);
    buf_fini(&write.packed);
    buf_fini(&strings);
    return ok;
}

/* Each child of the directory at PATH. */
static void add_all(const struct version *v, struct span path, struct accounts *a,
                    bool (*add)(struct accounts *a, struct span name, struct span value),
                    struct name_list *left_out)
{
    const struct node *dir = edit_node_at(version_root(v), path), *n;
    struct read_cursor cursor;
    struct node_view view;
    if (dir == NULL)
        return;
    read_children(&cursor, dir);
    while ((n = read_next(&cursor)) != NULL) {
        node_view(n, &view);
        if (!add(a, node_name(n), view.value))
            name_list_add(left_out, node_name(n));
    }
}

const struct accounts *accounts_read(struct store *system, struct name_list *left_out)
{
    const struct version *v = store_pin(system, 0);
    struct accounts *a = NULL;
    if (edit_node_at(version_root(v), SPAN("/2")) != NULL) {
        const struct node *enabled = edit_node_at(version_root(v), SPAN("/2/enabled"));
        a = accounts_new(enabled != NULL && span_eq(node_value(enabled), SPAN("true")));
        add_all(v, SPAN("/2/users"), a, add_user, left_out);
        add_all(v, SPAN("/2/roles"), a, add_role, left_out);
    }
    store_unpin(system, 0);
    return a;
}
