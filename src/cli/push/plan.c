#include "cli/push/plan.h"

#include "base/base64.h"
#include "base/json/jsonw.h"
#include "base/mem.h"
#include "base/proto/limits.h"
#include "cli/common/preview.h"
#include "cli/tree/key_path.h"

#define OPERATIONS_MAX 4096 /* that servers take in one transaction */

struct planner {
    struct push_plan *plan;
    json_t *operations;
    bool deletes;
    const struct tree_entry *entry, *entries_end; /* of the source */
    const struct fetched_tree *present;
    size_t at;        /* in its nodes */
    struct span list; /* the last list that is in no other one; empty: none yet */
};

struct span push_key(const struct tree_input *wanted)
{
    struct span key = tree_entry_key(&wanted->entries[0]);

    return key.len > 0 ? key : SPAN("/");
}

static bool is_in_list(const struct planner *p, struct span key)
{
    return p->list.len > 0 && key_path_is_below(key, p->list);
}

static bool may_delete(const struct planner *p, struct span key)
{
    return p->deletes || is_in_list(p, key);
}

static bool refuse(struct planner *p, struct span key, const char *reason)
{
    preview_text(&p->plan->error, key);
    buf_printf(&p->plan->error, " %s", reason);
    return false;
}

static json_t *add_operation(struct planner *p, const char *action, struct span key)
{
    json_t *operation = json_pack("{s:s, s:s%}", "action", action, "key", key.ptr, key.len);

    CP_ASSERT(json_array_append_new(p->operations, operation) == 0);
    return operation;
}

static void set_field(json_t *operation, const char *name, json_t *value)
{
    CP_ASSERT(json_object_set_new(operation, name, value) == 0);
}

/* A NUL is valid UTF-8, but takes six bytes in JSON. */
void push_set_text(json_t *object, const char *name, struct span text)
{
    if (jsonw_is_utf8(text) && memchr(text.ptr, '\0', text.len) == NULL) {
        set_field(object, name, json_stringn_nocheck(text.ptr, text.len));
        return;
    }

    struct buf name64 = {0}, text64 = {0};

    buf_printf(&name64, "%s64", name);
    base64_encode(&text64, text);
    set_field(object, buf_cstr(&name64), json_stringn_nocheck(text64.ptr, text64.len));
    buf_fini(&name64);
    buf_fini(&text64);
}

static void add_change(struct push_plan *plan, struct push_change change)
{
    plan->changes = mem_grow(plan->changes, plan->changes_count, sizeof(change));
    plan->changes[plan->changes_count++] = change;
    if (change.kind == PUSH_DELETE)
        plan->counts.deleted++;
    else
        plan->counts.written++;
}

/* Passes the entry ahead. `old` is the node of the same kind at its key, or NULL. */
static void take_entry(struct planner *p, const struct listing_node *old)
{
    const struct tree_entry *e = p->entry++;
    struct span key = tree_entry_key(e), value = tree_entry_value(e);
    bool is_dir = e->kind == TREE_DIR;

    if (e->is_list && !is_in_list(p, key))
        p->list = key;
    /* A transaction cannot change both a directory and what is in it. */
    if (is_dir && old != NULL && old->has_expiration) {
        buf_lit(&p->plan->warnings, "Warning: ");
        preview_text(&p->plan->warnings, key);
        buf_lit(&p->plan->warnings,
                " will expire with all its keys; copse updatedir removes its ttl\n");
    }
    /* Directories appear with their content. */
    if (p->entry < p->entries_end && key_path_is_below(tree_entry_key(p->entry), key))
        return;
    if (old != NULL && (is_dir || (span_eq(old->value, value) && !old->has_expiration))) {
        p->plan->counts.unchanged += !is_dir || old->empty;
        return;
    }
    if (old != NULL && e->line == 0 && value.len == 0 && old->value.len > 0) { /* a whole file */
        buf_lit(&p->plan->warnings, "Warning: an empty file replaces the value of ");
        preview_text(&p->plan->warnings, key);
        buf_lit(&p->plan->warnings,
                "; if that is a mistake, push the right file, or use copse rollback\n");
    }
    if (is_dir)
        set_field(add_operation(p, "set", key), "dir", json_true());
    else
        push_set_text(add_operation(p, "set", key), "value", value);
    add_change(p->plan, (struct push_change){.kind = old != NULL ? PUSH_UPDATE : PUSH_CREATE,
                                             .is_dir = is_dir,
                                             .key = key,
                                             .before = old != NULL ? old->value : SPAN(""),
                                             .after = value});
}

/* Passes the node ahead, and all below it. */
static bool delete_node(struct planner *p)
{
    const struct listing_node *nodes = p->present->nodes, *top = &nodes[p->at];

    if (top->damaged_key)
        return refuse(p, top->key, "has a name that is not UTF-8; delete it with copse rm first");

    json_t *operation = add_operation(p, "delete", top->key);

    if (top->dir)
        set_field(operation, "recursive", json_true());
    do {
        const struct listing_node *n = &nodes[p->at];

        if (!n->dir || n->empty)
            add_change(p->plan,
                       (struct push_change){.kind = PUSH_DELETE, .is_dir = n->dir, .key = n->key});
    } while (++p->at < p->present->count && key_path_is_below(nodes[p->at].key, top->key));
    return true;
}

/* Passes the node ahead, or an entry before it. */
static bool compare(struct planner *p)
{
    const struct listing_node *n = &p->present->nodes[p->at];
    bool is_surplus = p->entry == p->entries_end || n->damaged_key;
    int order = is_surplus ? 1 : key_path_order(tree_entry_key(p->entry), n->key);

    if (order < 0) {
        take_entry(p, NULL);
        return true;
    }
    if (order == 0 && n->dir == (p->entry->kind == TREE_DIR))
        take_entry(p, n);
    else if (may_delete(p, n->key))
        return delete_node(p);
    else if (order == 0)
        return refuse(p, n->key,
                      n->dir ? "is a directory on the server; add --delete to make it a value"
                             : "is a value on the server; add --delete to make it a directory");
    p->at++;
    return true;
}

static bool check_size(struct push_plan *plan, size_t operations)
{
    size_t bytes = json_dumpb(plan->transaction, NULL, 0, JSON_COMPACT);

    if (operations <= OPERATIONS_MAX && bytes <= LIMIT_FORM_BYTES)
        return true;
    buf_printf(&plan->error,
               "the push is too large: %zu changes in %zu bytes; the limit is %d changes and %d "
               "bytes. Push its parts one by one, or a file as one value with --format raw",
               operations, bytes, OPERATIONS_MAX, LIMIT_FORM_BYTES);
    return false;
}

bool push_plan_make(struct push_plan *plan, const struct tree_input *wanted,
                    const struct fetched_tree *present, bool deletes, struct span message)
{
    struct planner p = {.plan = plan,
                        .operations = json_array(),
                        .deletes = deletes,
                        .entry = wanted->entries,
                        .entries_end = wanted->entries + wanted->count,
                        .present = present};
    struct span key = push_key(wanted);
    bool good = true;

    *plan = (struct push_plan){0};
    while (good && p.at < present->count)
        good = compare(&p);
    while (good && p.entry < p.entries_end)
        take_entry(&p, NULL);
    if (good && json_array_size(p.operations) > 0) {
        plan->transaction =
            json_pack("{s:[{s:s%, s:I}], s:O}", "if", "key", key.ptr, key.len, "treeIndex",
                      (json_int_t)present->index, "then", p.operations);
        CP_ASSERT(plan->transaction != NULL);
        if (message.len > 0)
            set_field(plan->transaction, "message", json_stringn(message.ptr, message.len));
        good = check_size(plan, json_array_size(p.operations));
    }
    json_decref(p.operations);
    return good;
}

void push_plan_fini(struct push_plan *plan)
{
    json_decref(plan->transaction);
    mem_free(plan->changes);
    buf_fini(&plan->warnings);
    buf_fini(&plan->error);
}
