#include "data/store/footprint.h"

#include "base/num.h"
#include "data/store/account_tree.h"
#include "data/store/edit.h"
#include "data/store/store_priv.h"

#define ENTRY_BYTES 18 /* a node's share of the pages of its directory */
#define FILE_BYTES  (offsetof(struct node, text) + POOL_OVERHEAD_BYTES + ENTRY_BYTES)
#define DIR_BYTES   (FILE_BYTES + sizeof(struct node_body) + 64) /* with its first page */
#define TIMER_BYTES                                                                                \
    (sizeof(struct node_timer) + sizeof(struct timer_record) + sizeof(struct timer_entry))
#define LEASE_BYTES   (POOL_OVERHEAD_BYTES + 2 * sizeof(struct lease *))
#define ACCOUNT_BYTES (sizeof(struct role) + sizeof(struct account_tree) + 2 * POOL_OVERHEAD_BYTES)

static inline uint64_t tree_bytes(const struct node *n)
{
    if (!node_is_dir(n))
        return FILE_BYTES + n->name_len + n->value_len;
    const struct node_body *below = node_body(n);
    return below->files * FILE_BYTES + (below->dirs + 1) * DIR_BYTES + below->bytes + n->name_len;
}

uint64_t footprint_of_node(const struct node *n)
{
    return tree_bytes(n);
}

uint64_t footprint_of_store(const struct store *s)
{
    const struct draft *d = &s->draft;
    return tree_bytes(d->root) + d->timers.count * TIMER_BYTES + d->pool.place_bytes +
           s->leases.bytes + s->leases.n * LEASE_BYTES + s->accounts_bytes + s->trials.bytes +
           (d->past != NULL ? d->past->used : 0);
}

uint64_t footprint_of_accounts(const struct accounts *a)
{
    return a != NULL ? (a->n_users + (uint64_t)a->n_roles) * ACCOUNT_BYTES + a->text_bytes : 0;
}

int64_t footprint_of_new_node(const struct store_op *op, size_t missing_from)
{
    uint64_t bytes = (op->flags & OP_DIR) != 0 ? DIR_BYTES : FILE_BYTES + op->value.len;
    for (size_t i = missing_from; i < op->path.len; i++)
        bytes += op->path.ptr[i] == '/' ? DIR_BYTES : 1;
    return (int64_t)bytes;
}

uint64_t footprint_of_change(const struct store *s, const struct store_op *op)
{
    const struct past_rule *rule = past_rule_of(s->draft.past, op->path);
    if (rule == NULL || op->verb == OP_GET || op->verb == OP_DELETE)
        return 0;
    uint64_t bytes = op->path.len + past_change_written_size(op->path, op->value.len);
    const struct node *old = edit_node_at(s->draft.root, op->path);
    if (old != NULL) {
        bytes += past_change_written_size(op->path, old->value_len);
        bytes += (op->flags & OP_REFRESH) != 0 ? old->value_len : 0;
    }
    return num_min(bytes, rule->bytes - rule->used);
}

int64_t footprint_of_op(struct store *s, const struct store_op *op)
{
    struct store_result r;
    if (op->verb == OP_GET || store_judge(s, op, &r) != V2_OK)
        return 0;
    struct node *old;
    size_t missing;
    if (edit_find(s->draft.root, r.path, &old, &missing) != V2_OK) {
        struct store_op named = *op;
        named.path = r.path; /* a POST has its name now */
        while (r.path.ptr[missing - 1] != '/')
            missing--;
        return footprint_of_new_node(&named, missing);
    }
    unsigned first;
    if (op->verb == OP_DELETE) /* what moves into the history is not freed */
        return past_rules_near(s->draft.past, op->path, &first) > 0 ? 0 : -(int64_t)tree_bytes(old);
    if ((op->flags & OP_REFRESH) != 0 || op->verb == OP_INCR || node_is_dir(old))
        return 0;
    return footprint_of_new_node(op, op->path.len - old->name_len) - (int64_t)tree_bytes(old);
}

uint64_t footprint_of_account_op(const struct store *s, const struct account_op *op)
{
    const struct accounts *a = store_accounts(s);
    bool is_user = op->verb == ACCOUNT_PUT_USER;
    if (!is_user && op->verb != ACCOUNT_PUT_ROLE)
        return 0;
    bool exists = is_user ? accounts_user(a, op->name) != NULL : accounts_role(a, op->name) != NULL;
    uint64_t bytes = exists ? 0 : ACCOUNT_BYTES + op->name.len + op->hash.len;
    unsigned adding_lists = is_user ? USER_REVOKE : ROLE_REVOKE_READ;
    for (unsigned i = 0; i < adding_lists; i++)
        bytes += op->list[i].packed.len;
    return bytes;
}
