#include "storage/etcd/etcd_store.h"

#include "base/mem.h"
#include "base/num.h"
#include "data/store/edit.h"
#include "storage/etcd/accounts.h"
#include "storage/etcd/load_events.h"
#include "storage/etcd/load_tree.h"

#include <string.h>

#define INDEX_NAME  "\"CurrentIndex\":"
#define REPLACEMENT "\xef\xbf\xbd" /* U+FFFD */

#define PASSED_BYTES ((ptrdiff_t)8 << 20) /* after so many the progress is told */

struct etcd_store *etcd_store_new(void)
{
    struct etcd_store *s = mem_zalloc(sizeof(*s));
    s->keys = store_new();
    s->system = store_new();
    history_init(&s->history, LIMIT_HISTORY_EVENTS, LIMIT_HISTORY_BYTES);
    return s;
}

void etcd_store_free(struct etcd_store *s)
{
    if (s == NULL)
        return;
    store_free(s->keys);
    store_free(s->system);
    history_fini(&s->history);
    name_list_fini(&s->long_keys);
    name_list_fini(&s->left_accounts);
    mem_free(s);
}

bool etcd_store_key_path(struct span path, struct span *key)
{
    if (!span_starts(path, SPAN("/1")) || (path.len > 2 && path.ptr[2] != '/'))
        return false;
    *key = path.len > 2 ? span_from(path, 2) : SPAN("/");
    return true;
}

bool etcd_store_find(struct etcd_store *s, struct span path, struct node_view *out)
{
    struct store *store = etcd_store_key_path(path, &path) ? s->keys : s->system;
    store_publish(store);
    const struct node *n = edit_node_at(version_root(store_pin(store, 0)), path);
    if (n != NULL)
        node_view(n, out);
    store_unpin(store, 0);
    return n != NULL;
}

bool etcd_store_path_too_long(struct span path)
{
    struct span key = path;
    (void)etcd_store_key_path(path, &key);
    if (key.len > LIMIT_PATH_BYTES)
        return true;
    size_t depth = 0;
    for (size_t i = 0; i < key.len; i++)
        depth += key.ptr[i] == '/';
    return depth > LIMIT_PATH_DEPTH;
}

/* ---- from a snapshot ---- */

/* The index stands behind the tree, which cannot be built without it. No text in the JSON has an
 * unescaped quote, so only the member itself looks like this. */
static bool find_index(struct span json, uint64_t *out)
{
    for (size_t at = json.len; at-- > 0;) {
        struct span rest = span_from(json, at);
        if (rest.ptr[0] != '"' || !span_starts(rest, SPAN(INDEX_NAME)))
            continue;
        rest = span_from(rest, sizeof(INDEX_NAME) - 1);
        size_t digits = 0;
        while (digits < rest.len && rest.ptr[digits] >= '0' && rest.ptr[digits] <= '9')
            digits++;
        return num_u64(span_make(rest.ptr, digits), out) && *out <= LIMIT_ETCD_INDEX;
    }
    return false;
}

struct passing {
    struct etcd_store_progress progress;
    const struct snapshot_file *file;
    const char *told;
};

static void on_passed(void *ctx, const char *at)
{
    struct passing *p = ctx;
    if (at - p->told < PASSED_BYTES)
        return;
    p->told = at;
    mapped_file_passed(&p->file->file, at);
    if (p->progress.tell != NULL)
        p->progress.tell(p->progress.ctx, (uint64_t)(at - p->file->json.ptr), p->file->json.len);
}

/* Down to the array of events, which is in three objects. */
static void load_hub(struct gojson_walk *walk, struct buf *name, struct history *out)
{
    if (gojson_kind(walk) != GOJSON_OBJECT) {
        gojson_skip(walk);
        return;
    }
    gojson_enter(walk);
    while (gojson_next_member(walk, name)) {
        struct span at = buf_as_span(name);
        if (span_eq(at, SPAN("EventHistory")) || span_eq(at, SPAN("Queue")))
            load_hub(walk, name, out);
        else if (span_eq(at, SPAN("Events")) && gojson_kind(walk) == GOJSON_ARRAY &&
                 out->events == 0)
            load_events(walk, out);
        else
            gojson_skip(walk);
    }
}

static int load_parts(struct etcd_store *s, struct tree_loader *l, struct err *e)
{
    struct buf name = {0};
    bool found = false;
    int rv = 0;
    if (gojson_kind(&l->walk) != GOJSON_OBJECT)
        return err_set(e, ERR_CORRUPT, "not etcd's v2 store");
    gojson_enter(&l->walk);
    while (rv == 0 && gojson_next_member(&l->walk, &name)) {
        if (span_eq(buf_as_span(&name), SPAN("Root")) && !found) {
            rv = load_tree(l, e);
            found = true;
        } else if (span_eq(buf_as_span(&name), SPAN("WatcherHub"))) {
            load_hub(&l->walk, &name, &s->history);
        } else {
            gojson_skip(&l->walk);
        }
    }
    buf_fini(&name);
    return rv == 0 && !found ? err_set(e, ERR_CORRUPT, "there is no tree in it") : rv;
}

static const struct accounts *take_accounts(struct etcd_store *s)
{
    name_list_clear(&s->left_accounts);
    return accounts_read(s->system, &s->left_accounts);
}

static int finish(struct etcd_store *s, struct tree_loader *l, struct err *e)
{
    s->system = bulk_finish(l->system);
    if (s->system == NULL)
        return err_set(e, ERR_CORRUPT, "there is no root in it");
    l->system = NULL;
    bulk_accounts(l->keys, take_accounts(s));
    s->keys = bulk_finish(l->keys);
    if (s->keys == NULL)
        return err_set(e, ERR_CORRUPT, "there is no directory /1 in it");
    l->keys = NULL;
    return 0;
}

int etcd_store_load(struct etcd_store *s, const struct snapshot_file *file,
                    struct etcd_store_progress progress, struct err *e)
{
    uint64_t index;
    struct span json = file->json;
    struct passing passing = {progress, file, json.ptr};
    if (!find_index(json, &index))
        return err_set(e, ERR_CORRUPT, "there is no index in it");
    struct tree_loader l = {.walk = {json},
                            .keys = bulk_new(index),
                            .system = bulk_new(index),
                            .unordered = span_contains(json, SPAN("\\ufffd")),
                            .too_long = &s->long_keys,
                            .passed = on_passed,
                            .ctx = &passing};
    bulk_sum_trees(l.keys);
    bulk_sum_trees(l.system);
    store_free(s->keys);
    store_free(s->system);
    s->keys = s->system = NULL;
    s->may_be_damaged = l.unordered || span_contains(json, SPAN(REPLACEMENT));
    s->loaded_index = index;
    s->learner_id = file->learner_id;
    history_reset(&s->history, index);
    int rv = load_parts(s, &l, e);
    if (rv == 0)
        rv = finish(s, &l, e);
    bulk_free(l.keys);
    bulk_free(l.system);
    return rv;
}

void etcd_store_finish(struct etcd_store *s)
{
    if (store_index(s->keys) == s->loaded_index)
        return;
    store_publish(s->system);
    store_set_accounts(s->keys, take_accounts(s));
    store_publish(s->keys);
}
