#include "data/store/txn.h"

#include "data/store/edit.h"
#include "data/store/leases.h"
#include "data/store/store_priv.h"

#include <inttypes.h>
#include <stdlib.h>

/* ---- keys of one list ---- */

struct named_key {
    struct span key;
    bool is_written;
    unsigned at; /* in the list */
};

/* By components: what a key contains comes right behind it. Of equal keys the written one is first.
 */
static int by_path(const void *a, const void *b)
{
    const struct named_key *x = a, *y = b;
    size_t n = x->key.len < y->key.len ? x->key.len : y->key.len, i = 0;
    while (i < n && x->key.ptr[i] == y->key.ptr[i])
        i++;
    if (i == n)
        return x->key.len != y->key.len ? (x->key.len > y->key.len) - (x->key.len < y->key.len)
                                        : y->is_written - x->is_written;
    if (x->key.ptr[i] == '/' || y->key.ptr[i] == '/')
        return x->key.ptr[i] == '/' ? -1 : 1;
    return (unsigned char)x->key.ptr[i] - (unsigned char)y->key.ptr[i];
}

static bool is_or_contains(struct span key, struct span other)
{
    return span_starts(other, key) &&
           (other.len == key.len || key.len == 1 || other.ptr[key.len] == '/');
}

bool txn_keys_apart(const struct txn_list *l, unsigned *at)
{
    struct named_key keys[2 * LIMIT_TXN_OPS];
    unsigned n = 0;
    for (unsigned i = 0; i < l->n; i++) {
        const struct txn_op *op = &l->op[i];
        keys[n++] = (struct named_key){op->op.path, op->op.verb != OP_GET, i};
        if (op->lease.len > 0)
            keys[n++] = (struct named_key){op->lease, false, i};
    }
    if (n > 1)
        qsort(keys, n, sizeof keys[0], by_path);
    for (unsigned i = 0; i + 1 < n; i++) {
        if (keys[i].is_written && is_or_contains(keys[i].key, keys[i + 1].key)) {
            *at = keys[i].at;
            return false;
        }
    }
    return true;
}

/* ---- conditions ---- */

static void add_number(struct buf *b, bool there, uint64_t v)
{
    if (there)
        buf_u64(b, v);
}

/* Appends "asked != found" for the first thing that differs; a missing key has nothing to show.
 * False: all is equal. */
static bool differs(struct buf *b, const struct txn_condition *c, const struct node *n)
{
    bool there = n != NULL;
    struct span value = there && !node_is_dir(n) ? node_value(n) : SPAN("");
    if ((c->asks & TXN_EXISTS) != 0 && c->exists != there) {
        buf_span(b, c->exists ? SPAN("true != false") : SPAN("false != true"));
    } else if ((c->asks & TXN_VALUE) != 0 &&
               (!there || node_is_dir(n) || !span_eq(value, c->value))) {
        buf_span(b, c->value);
        buf_lit(b, " != ");
        buf_span(b, value);
    } else if ((c->asks & TXN_CREATED) != 0 && (!there || n->created != c->created)) {
        buf_printf(b, "%" PRIu64 " != ", c->created);
        add_number(b, there, there ? n->created : 0);
    } else if ((c->asks & TXN_MODIFIED) != 0 && (!there || n->modified != c->modified)) {
        buf_printf(b, "%" PRIu64 " != ", c->modified);
        add_number(b, there, there ? n->modified : 0);
    } else {
        return false;
    }
    return true;
}

/* The cause is that of the first condition that fails. */
static bool conditions_hold(struct store *s, const struct txn *t)
{
    for (unsigned i = 0; i < t->n_conditions; i++) {
        const struct txn_condition *c = &t->condition[i];
        struct node *n = NULL;
        size_t cause_len;
        if (edit_find(s->draft.root, c->key, &n, &cause_len) != V2_OK)
            n = NULL;
        buf_clear(&s->cause);
        buf_span(&s->cause, c->key);
        buf_lit(&s->cause, " [");
        if (differs(&s->cause, c, n)) {
            buf_char(&s->cause, ']');
            return false;
        }
    }
    return true;
}

/* ---- operations ---- */

/* Once for each lease, at its first key. */
static enum v2_code judge_lease(struct store *s, const struct txn_list *l, unsigned first,
                                struct store_result *out)
{
    struct span lease = l->op[first].lease, keys[LIMIT_TXN_OPS];
    unsigned n = 0;
    for (unsigned i = 0; i < l->n; i++) {
        if (l->op[i].lease.len == 0 || !span_eq(l->op[i].lease, lease))
            continue;
        if (i < first)
            return V2_OK;
        keys[n++] = l->op[i].op.path;
    }
    return store_judge_binding(s, lease, keys, n, out);
}

static enum v2_code judge_list(struct store *s, const struct txn_list *l, struct store_result *out)
{
    uint64_t shown = 0;
    for (unsigned i = 0; i < l->n; i++) {
        enum v2_code code = store_judge(s, &l->op[i].op, out);
        if (code == V2_OK && l->op[i].lease.len > 0)
            code = judge_lease(s, l, i, out);
        if (code != V2_OK)
            return code;
        shown += out->has_prev ? out->prev.value.len : 0;
        if (shown > LIMIT_TXN_ANSWER_BYTES) {
            out->cause = SPAN("");
            return out->code = V2_ANSWER_TOO_LARGE;
        }
    }
    return V2_OK;
}

enum v2_code store_judge_txn(struct store *s, const struct txn *t, const struct txn_list **list,
                             struct store_result *out)
{
    *out = (struct store_result){.index = s->draft.index};
    bool hold = conditions_hold(s, t);
    *list = hold ? &t->then : &t->otherwise;
    if (hold || t->has_otherwise)
        return judge_list(s, *list, out);
    out->cause = buf_as_span(&s->cause);
    return out->code = V2_TEST_FAILED;
}

void store_apply_txn_op(struct store *s, const struct txn_op *op, int64_t now_ns,
                        struct store_result *out)
{
    enum v2_code code = store_apply(s, &op->op, now_ns, out);
    CP_ASSERT(code == V2_OK);
    if (op->lease.len > 0)
        store_bind(s, op->lease, out);
}
