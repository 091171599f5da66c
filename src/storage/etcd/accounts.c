#include "storage/etcd/accounts.h"

#include "base/json/gojson.h"
#include "base/json/gojson_walk.h"
#include "base/proto/limits.h"
#include "data/store/read.h"

/* A list of JSON as copse has it. */
struct list {
    struct buf packed;
    struct texts texts;
};

struct reading {
    struct gojson_walk walk;
    struct buf name, text;
};

static void take_list(struct reading *r, struct list *out)
{
    out->texts = (struct texts){.null = gojson_kind(&r->walk) != GOJSON_ARRAY};
    buf_clear(&out->packed);
    if (out->texts.null) {
        gojson_skip(&r->walk);
        return;
    }
    gojson_enter(&r->walk);
    while (gojson_next_item(&r->walk)) {
        if (gojson_kind(&r->walk) != GOJSON_STRING) {
            gojson_skip(&r->walk);
            continue;
        }
        buf_clear(&r->text);
        gojson_string(&r->walk, &r->text);
        texts_pack(&out->packed, buf_as_span(&r->text));
        out->texts.n++;
    }
    out->texts.packed = buf_as_span(&out->packed);
}

/* Steps into VALUE; false: it is no object. */
static bool begin(struct reading *r, struct span value)
{
    struct buf why = {0};
    bool valid = gojson_check(value, &why);
    buf_fini(&why);
    r->walk = (struct gojson_walk){value};
    if (!valid || gojson_kind(&r->walk) != GOJSON_OBJECT)
        return false;
    gojson_enter(&r->walk);
    return true;
}

static void end(struct reading *r)
{
    buf_fini(&r->name);
    buf_fini(&r->text);
}

static bool add_user(struct accounts *a, struct span name, struct span value)
{
    struct reading r = {.name = {0}};
    struct buf hash = {0};
    struct list roles = {.texts = {.null = true}};
    bool ok = begin(&r, value);
    while (ok && gojson_next_member(&r.walk, &r.name)) {
        struct span member = buf_as_span(&r.name);
        if (span_eq(member, SPAN("password")) && gojson_kind(&r.walk) == GOJSON_STRING) {
            buf_clear(&hash);
            gojson_string(&r.walk, &hash);
        } else if (span_eq(member, SPAN("roles"))) {
            take_list(&r, &roles);
        } else {
            gojson_skip(&r.walk);
        }
    }
    ok = ok && name.len <= LIMIT_ACCOUNT_NAME && hash.len <= LIMIT_HASH_BYTES &&
         texts_good(&roles.texts, LIMIT_ACCOUNT_NAME) &&
         accounts_add_user(a, name, buf_as_span(&hash), roles.texts);
    buf_fini(&roles.packed);
    buf_fini(&hash);
    end(&r);
    return ok;
}

/* {"kv":{"read":[…],"write":[…]}} */
static void take_permissions(struct reading *r, struct list *read, struct list *write)
{
    if (gojson_kind(&r->walk) != GOJSON_OBJECT) {
        gojson_skip(&r->walk);
        return;
    }
    gojson_enter(&r->walk);
    while (gojson_next_member(&r->walk, &r->name)) {
        struct span member = buf_as_span(&r->name);
        if (span_eq(member, SPAN("kv")))
            take_permissions(r, read, write);
        else if (span_eq(member, SPAN("read")))
            take_list(r, read);
        else if (span_eq(member, SPAN("write")))
            take_list(r, write);
        else
            gojson_skip(&r->walk);
    }
}

static bool add_role(struct accounts *a, struct span name, struct span value)
{
    struct reading r = {.name = {0}};
    struct list read = {.texts = {.null = true}}, write = {.texts = {.null = true}};
    bool ok = begin(&r, value);
    while (ok && gojson_next_member(&r.walk, &r.name)) {
        if (span_eq(buf_as_span(&r.name), SPAN("permissions")))
            take_permissions(&r, &read, &write);
        else
            gojson_skip(&r.walk);
    }
    ok = ok && name.len <= LIMIT_ACCOUNT_NAME && texts_good(&read.texts, LIMIT_PATTERN_BYTES) &&
         texts_good(&write.texts, LIMIT_PATTERN_BYTES) &&
         accounts_add_role(a, name, read.texts, write.texts);
    buf_fini(&read.packed);
    buf_fini(&write.packed);
    end(&r);
    return ok;
}

/* Each child of the directory at PATH. */
static void add_all(const struct version *v, struct span path, struct accounts *a,
                    bool (*add)(struct accounts *a, struct span name, struct span value),
                    struct name_list *left_out)
{
    const struct node *dir, *n;
    struct read_cursor cursor;
    struct node_view view;
    size_t cause_len;
    if (read_find(v, path, &dir, &cause_len) != V2_OK)
        return;
    node_view(dir, &view);
    if (!view.dir)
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
    const struct node *n;
    size_t cause_len;
    struct accounts *a = NULL;
    if (read_find(v, SPAN("/2"), &n, &cause_len) == V2_OK) {
        struct node_view enabled = {.dir = true};
        if (read_find(v, SPAN("/2/enabled"), &n, &cause_len) == V2_OK)
            node_view(n, &enabled);
        a = accounts_new(span_eq(enabled.value, SPAN("true")));
        add_all(v, SPAN("/2/users"), a, add_user, left_out);
        add_all(v, SPAN("/2/roles"), a, add_role, left_out);
    }
    store_unpin(system, 0);
    return a;
}
