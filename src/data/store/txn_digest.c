#include "data/store/txn_digest.h"

#include "data/store/edit.h"
#include "data/store/walk.h"

/* The last step of SplitMix64, so that two sets of indexes do not have the same sum. */
static uint64_t mix(uint64_t n)
{
    n = (n ^ n >> 30) * UINT64_C(0xbf58476d1ce4e5b9);
    n = (n ^ n >> 27) * UINT64_C(0x94d049bb133111eb);
    return n ^ n >> 31;
}

static uint64_t add(uint64_t digest, uint64_t n)
{
    return mix(digest + 1) + n;
}

/* Covers TOP, and the nodes below it, except for temporary ones and all that is in those. */
static uint64_t digest_of_tree(const struct node *top)
{
    uint64_t sum = add(top->modified, (uint64_t)node_expires_ns(top));
    if (!node_is_dir(top))
        return sum;
    size_t temporary_len = SIZE_MAX; /* of the path of the temporary node that the walk is in */
    struct walk walk;
    walk_begin(&walk, top, SPAN("/"));
    for (const struct node *n; (n = walk_next(&walk)) != NULL;) {
        if (walk.path.len - n->name_len > temporary_len)
            continue;
        temporary_len = node_is_temporary(n) ? walk.path.len : SIZE_MAX;
        if (!node_is_temporary(n))
            sum += mix(n->modified);
    }
    walk_fini(&walk);
    return sum;
}

uint64_t txn_digest(const struct node *root, const struct txn *t, const struct txn_condition *c)
{
    const struct node *top = (c->asks & TXN_PERMANENT) != 0 ? edit_node_at(root, c->key) : NULL;
    uint64_t digest = top != NULL ? digest_of_tree(top) : 0;
    for (unsigned i = 0; i < t->then.n; i++) {
        const struct store_op *op = &t->then.op[i].op;
        const struct node *n = edit_node_at(root, op->path);
        const struct node *above = read_temporary_above(root, op->path);
        digest = add(digest, above != NULL ? above->created : 0);
        /* A deletion takes the temporary keys in a directory too, but a new ttl leaves them. */
        if (n != NULL)
            digest = add(digest, op->verb == OP_DELETE ? node_tree_index(n) : digest_of_tree(n));
    }
    return digest;
}
