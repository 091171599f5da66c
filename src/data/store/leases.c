#include "data/store/leases.h"

#include "base/num.h"
#include "data/store/edit.h"
#include "data/store/read.h"
#include "data/store/store_priv.h"

#include <inttypes.h>

uint64_t lease_end_ns(uint32_t ttl_s, uint64_t clock_ns)
{
    return clock_ns + ttl_s * UINT64_C(1125000000);
}

/* No reader can see the node yet. */
static void mark(struct store *s, struct span key, uint64_t created)
{
    struct node *n = edit_node_at(s->draft.root, key);
    if (n != NULL && n->created == created)
        n->flags |= NODE_TIED;
}

static enum v2_code refuse(struct store_result *out, enum v2_code code, struct span cause)
{
    out->code = code;
    out->cause = cause;
    return code;
}

/* Whether L, which may be NULL, is a lease that somebody holds, and N is its node. */
static enum v2_code judge_holder(const struct lease *l, const struct node *n, struct span key,
                                 struct store_result *out)
{
    if (n == NULL)
        return refuse(out, V2_KEY_NOT_FOUND, key);
    return l == NULL || l->created != n->created ? refuse(out, V2_NOT_A_LEASE, key) : V2_OK;
}

static enum v2_code judge_create(struct store *s, const struct lease_op *op, struct lease **ends,
                                 struct store_result *out)
{
    struct store_op create = {.verb = OP_PUT, .exist = OP_EXIST_NO, .path = op->key};
    enum v2_code code = store_judge(s, &create, out);
    if (code == V2_OK) /* a lost one */
        *ends = lease_table_find(&s->leases, op->key);
    return code;
}

enum v2_code store_judge_lease(struct store *s, const struct lease_op *op, struct lease **ends,
                               struct store_result *out)
{
    *ends = NULL;
    *out = (struct store_result){.index = s->draft.index};
    if (op->verb == LEASE_CREATE)
        return judge_create(s, op, ends, out);
    struct lease *l = lease_table_find(&s->leases, op->key);
    enum v2_code code = judge_holder(l, edit_node_at(s->draft.root, op->key), op->key, out);
    bool named = l != NULL && l->created == op->created;
    if (named && (code != V2_OK || op->verb == LEASE_END))
        *ends = l;
    if (code != V2_OK || named)
        return code;
    buf_clear(&s->cause);
    buf_span(&s->cause, op->key);
    buf_printf(&s->cause, " [%" PRIu64 " != %" PRIu64 "]", op->created, l->created);
    return refuse(out, V2_TEST_FAILED, buf_as_span(&s->cause));
}

void store_create_lease(struct store *s, const struct lease_op *op, int64_t now_ns,
                        uint64_t clock_ns, struct store_result *out)
{
    struct store_op create = {
        .verb = OP_PUT, .exist = OP_EXIST_NO, .path = op->key, .value = op->value};
    enum v2_code code = store_apply(s, &create, now_ns, out);
    CP_ASSERT(code == V2_OK);
    mark(s, op->key, out->index);
    lease_table_add(&s->leases, op->key, out->index, op->ttl_s, lease_end_ns(op->ttl_s, clock_ns));
}

void store_renew_lease(struct store *s, const struct lease_op *op, uint64_t clock_ns,
                       struct store_result *out)
{
    struct lease *l = lease_table_find(&s->leases, op->key);
    lease_table_renew(&s->leases, l, lease_end_ns(l->ttl_s, clock_ns));
    *out = (struct store_result){.action = V2_RENEW, .index = s->draft.index, .path = lease_key(l)};
    node_view(edit_node_at(s->draft.root, op->key), &out->node);
}

bool store_end_lease(struct store *s, struct lease *l, enum v2_action action,
                     struct store_result *out)
{
    struct span rest = span_from(buf_as_span(&l->bound), l->removed);
    struct lease_bound b;
    while (lease_next_bound(&rest, &b)) {
        l->removed = l->bound.len - rest.len;
        if (store_remove(s, b.key, b.created, action, out))
            return true;
    }
    if (store_remove(s, lease_key(l), l->created, action, out))
        return true;
    lease_table_remove(&s->leases, l);
    return false;
}

bool store_has_lost(const struct store *s, const struct lease *l)
{
    const struct node *n = edit_node_at(s->draft.root, lease_key(l));
    return n == NULL || n->created != l->created;
}

bool store_may_have_lost(const struct store *s, const struct store_result *r)
{
    if (s->leases.n == 0)
        return false;
    if (r->prev.dir)
        return true;
    const struct lease *l = lease_table_find(&s->leases, r->path);
    return l != NULL && l->n_bound > 0;
}

struct lease *store_due_lease(const struct store *s, uint64_t clock_ns)
{
    struct lease *first = lease_table_first(&s->leases);
    return first != NULL && first->end_ns <= clock_ns ? first : NULL;
}

uint64_t store_next_lease_end(const struct store *s)
{
    const struct lease *first = lease_table_first(&s->leases);
    uint64_t end_ns = first != NULL ? first->end_ns : UINT64_MAX;
    for (unsigned i = 0; i < s->trials.n; i++)
        end_ns = num_min(end_ns, s->trials.records[i].end_ns);
    return end_ns;
}

/* ---- bound keys ---- */

static void drop_gone(struct store *s, struct lease *l)
{
    struct buf all = l->bound;
    struct span rest = buf_as_span(&all);
    struct lease_bound b;
    s->leases.bytes -= all.cap;
    l->bound = (struct buf){0};
    l->n_bound = 0;
    while (lease_next_bound(&rest, &b)) {
        const struct node *n = edit_node_at(s->draft.root, b.key);
        if (n != NULL && n->created == b.created)
            lease_bind(&s->leases, l, &b);
    }
    buf_fini(&all);
}

static unsigned count_bound(const struct lease *l, const struct span *keys, unsigned n)
{
    struct span rest = buf_as_span(&l->bound);
    struct lease_bound b;
    unsigned count = 0;
    while (lease_next_bound(&rest, &b))
        for (unsigned i = 0; i < n; i++)
            count += span_eq(b.key, keys[i]);
    return count;
}

enum v2_code store_judge_binding(struct store *s, struct span key, const struct span *keys,
                                 unsigned n, struct store_result *out)
{
    struct lease *l = lease_table_find(&s->leases, key);
    enum v2_code code = judge_holder(l, edit_node_at(s->draft.root, key), key, out);
    if (code != V2_OK || l->n_bound + n <= LIMIT_LEASE_KEYS)
        return code;
    drop_gone(s, l);
    if (l->n_bound + n - count_bound(l, keys, n) <= LIMIT_LEASE_KEYS)
        return V2_OK;
    return refuse(out, V2_TOO_MANY_KEYS, key);
}

void store_bind(struct store *s, struct span key, const struct store_result *r)
{
    struct lease *l = lease_table_find(&s->leases, key);
    mark(s, r->path, r->node.created);
    lease_unbind(l, r->path);
    lease_bind(&s->leases, l, &(struct lease_bound){.key = r->path, .created = r->node.created});
}

void store_mark_leased(struct store *s)
{
    for (uint32_t i = 0; i < s->leases.n; i++) {
        const struct lease *l = s->leases.heap[i];
        struct span rest = buf_as_span(&l->bound);
        mark(s, lease_key(l), l->created);
        for (struct lease_bound b; lease_next_bound(&rest, &b);)
            mark(s, b.key, b.created);
    }
}
