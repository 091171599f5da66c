#include "storage/etcd/load_tree.h"

#include "base/mem.h"
#include "base/rfc3339.h"
#include "storage/etcd/etcd_store.h"

#include <stdlib.h>

#define NEVER SPAN("\"0001-01-01T00:00:00Z\"")

static int load_node(struct tree_loader *l, struct err *e);

static int refuse(struct err *e, const char *why)
{
    return err_set(e, ERR_CORRUPT, "%s", why);
}

/* ---- one node ---- */

static int take_time(struct tree_loader *l, int64_t *expires_ns, struct err *e)
{
    bool is_text = gojson_kind(&l->walk) == GOJSON_STRING;
    if (!is_text || span_starts(l->walk.rest, NEVER)) {
        gojson_skip(&l->walk);
        return is_text ? 0 : refuse(e, "a time that is not a string");
    }
    buf_clear(&l->value); /* the value comes later */
    gojson_string(&l->walk, &l->value);
    bool ok = rfc3339_read(buf_as_span(&l->value), expires_ns);
    buf_clear(&l->value);
    return ok ? 0 : refuse(e, "a time that cannot be read");
}

/* One member of the node's object, except for its children. */
static int take_member(struct tree_loader *l, struct bulk_node *n, struct err *e)
{
    struct span name = buf_as_span(&l->name);
    bool ok = true;
    if (span_eq(name, SPAN("CreatedIndex"))) {
        ok = gojson_u64(&l->walk, &n->created);
    } else if (span_eq(name, SPAN("ModifiedIndex"))) {
        ok = gojson_u64(&l->walk, &n->modified);
    } else if (span_eq(name, SPAN("ExpireTime"))) {
        return take_time(l, &n->expires_ns, e);
    } else if (span_eq(name, SPAN("Value")) && gojson_kind(&l->walk) == GOJSON_STRING) {
        buf_clear(&l->value);
        gojson_string(&l->walk, &l->value);
    } else {
        gojson_skip(&l->walk);
    }
    return ok ? 0 : refuse(e, "an index that is not a number");
}

static int add_node(struct tree_loader *l, struct bulk_node *n, struct err *e)
{
    struct span path = l->path.len > 0 ? buf_as_span(&l->path) : SPAN("/");
    bool is_key = etcd_store_key_path(path, &n->path);
    if (!is_key)
        n->path = path;
    if (!n->dir)
        n->value = buf_as_span(&l->value);
    return bulk_add(is_key ? l->keys : l->system, n, e);
}

/* ---- children ---- */

static int load_child(struct tree_loader *l, struct span name, struct err *e)
{
    size_t len = l->path.len;
    int rv = 0;
    buf_char(&l->path, '/');
    buf_span(&l->path, name);
    if (etcd_store_path_too_long(buf_as_span(&l->path))) {
        struct span key = buf_as_span(&l->path);
        (void)etcd_store_key_path(key, &key);
        name_list_add(l->too_long, key);
        gojson_skip(&l->walk);
    } else {
        rv = load_node(l, e);
    }
    if (rv == 0) /* else load_tree names the node */
        l->path.len = len;
    return rv;
}

struct child {
    size_t name_at, name_len;
    struct span json; /* from its value to the end of the text */
};

static int by_name(const void *a, const void *b, void *names)
{
    const struct child *x = a, *y = b;
    const char *bytes = ((const struct buf *)names)->ptr;
    int order = span_cmp(span_make(bytes + x->name_at, x->name_len),
                         span_make(bytes + y->name_at, y->name_len));
    return order != 0 ? order : (x->name_at > y->name_at) - (x->name_at < y->name_at);
}

/* etcd has written the names in the order of their bytes, but with U+FFFD in place of those that
 * were not UTF-8. Of equal names the last counts. */
static int load_unordered(struct tree_loader *l, struct err *e)
{
    struct buf names = {0};
    struct child *child = NULL;
    size_t n = 0;
    int rv = 0;
    while (gojson_next_member(&l->walk, &l->name)) {
        child = mem_grow(child, n, sizeof(*child));
        child[n++] = (struct child){names.len, l->name.len, l->walk.rest};
        buf_span(&names, buf_as_span(&l->name));
        gojson_skip(&l->walk);
    }
    struct gojson_walk behind = l->walk;
    if (n > 0)
        qsort_r(child, n, sizeof(*child), by_name, &names);
    for (size_t i = 0; rv == 0 && i < n; i++) {
        struct span name = span_make(names.ptr + child[i].name_at, child[i].name_len);
        if (i + 1 < n &&
            span_eq(name, span_make(names.ptr + child[i + 1].name_at, child[i + 1].name_len)))
            continue;
        l->walk.rest = child[i].json;
        rv = load_child(l, name, e);
    }
    l->walk = behind;
    buf_fini(&names);
    mem_free(child);
    return rv;
}

static int load_children(struct tree_loader *l, struct err *e)
{
    int rv = 0;
    gojson_enter(&l->walk);
    if (l->unordered)
        return load_unordered(l, e);
    while (rv == 0 && gojson_next_member(&l->walk, &l->name))
        rv = load_child(l, buf_as_span(&l->name), e);
    return rv;
}

/* The children stand last in the object. As deep as paths may be: LIMIT_PATH_DEPTH. */
static int load_node(struct tree_loader *l, struct err *e)
{
    struct bulk_node n = {.version = 1};
    bool whole = false;
    int rv = 0;
    if (gojson_kind(&l->walk) != GOJSON_OBJECT)
        return refuse(e, "a node that is not an object");
    l->passed(l->ctx, l->walk.rest.ptr);
    gojson_enter(&l->walk);
    while (rv == 0 && gojson_next_member(&l->walk, &l->name)) {
        if (whole || !span_eq(buf_as_span(&l->name), SPAN("Children"))) {
            rv = take_member(l, &n, e);
            continue;
        }
        whole = true;
        n.dir = gojson_kind(&l->walk) == GOJSON_OBJECT;
        rv = add_node(l, &n, e);
        if (rv == 0 && n.dir)
            rv = load_children(l, e);
        else
            gojson_skip(&l->walk);
    }
    return rv == 0 && !whole ? refuse(e, "a node without children") : rv;
}

int load_tree(struct tree_loader *l, struct err *e)
{
    int rv = load_node(l, e);
    if (rv != 0) {
        struct name_list node = {.n = 0};
        name_list_add(&node, l->path.len > 0 ? buf_as_span(&l->path) : SPAN("/"));
        err_wrap(e, "node %s", buf_cstr(&node.text));
        name_list_fini(&node);
    }
    buf_fini(&l->path);
    buf_fini(&l->name);
    buf_fini(&l->value);
    return rv;
}
