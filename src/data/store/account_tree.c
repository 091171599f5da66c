#include "data/store/account_tree.h"

#include "base/check.h"
#include "base/mem.h"

/* Only with these two integers does one rotation always restore the balance: see Hirai and
 * Yamamoto, "Balancing weight-balanced trees". */
#define WEIGHT_RATIO_MAX      3
#define DOUBLE_ROTATION_RATIO 2

static bool drops_last(atomic_uint *refs)
{
    return atomic_fetch_sub_explicit(refs, 1, memory_order_acq_rel) == 1;
}

struct account_tree *account_tree_ref(struct account_tree *tree)
{
    if (tree != NULL)
        atomic_fetch_add_explicit(&tree->refs, 1, memory_order_relaxed);
    return tree;
}

void account_tree_unref(struct account_tree *tree)
{
    if (tree == NULL || !drops_last(&tree->refs))
        return;
    account_tree_unref(tree->side[0]);
    account_tree_unref(tree->side[1]);
    if (drops_last(tree->entry.refs))
        mem_free(tree->entry.refs);
    mem_free(tree);
}

static uint32_t count_of(const struct account_tree *tree)
{
    return tree != NULL ? tree->count : 0;
}

static uint32_t weight_of(const struct account_tree *tree)
{
    return count_of(tree) + 1;
}

void *account_tree_find(const struct account_tree *tree, struct span name)
{
    while (tree != NULL) {
        int order = span_cmp(name, *tree->entry.name);

        if (order == 0)
            return tree->entry.refs;
        tree = tree->side[order > 0];
    }
    return NULL;
}

static struct account_entry entry_at(const struct account_tree *tree, uint32_t position)
{
    CP_ASSERT(position < count_of(tree));

    uint32_t lower = count_of(tree->side[0]);

    if (position == lower)
        return tree->entry;
    return position < lower ? entry_at(tree->side[0], position)
                            : entry_at(tree->side[1], position - lower - 1);
}

void *account_tree_at(const struct account_tree *tree, uint32_t position)
{
    return entry_at(tree, position).refs;
}

/* Makes a node with `near` on this side and `far` on the other, and takes their references. */
static struct account_tree *join(struct account_entry entry, bool side, struct account_tree *near,
                                 struct account_tree *far)
{
    struct account_tree *tree = mem_alloc(sizeof(*tree));

    atomic_init(&tree->refs, 1);
    atomic_fetch_add_explicit(entry.refs, 1, memory_order_relaxed);
    tree->count = count_of(near) + count_of(far) + 1;
    tree->entry = entry;
    tree->side[side] = near;
    tree->side[!side] = far;
    return tree;
}

/* As join, but moves some of `heavy` to the other side. */
static struct account_tree *rotate(struct account_entry entry, bool side,
                                   struct account_tree *heavy, struct account_tree *light)
{
    struct account_tree *outer = account_tree_ref(heavy->side[side]), *inner = heavy->side[!side];
    struct account_tree *top;

    if (weight_of(inner) < DOUBLE_ROTATION_RATIO * weight_of(outer))
        top = join(heavy->entry, side, outer, join(entry, side, account_tree_ref(inner), light));
    else
        top = join(inner->entry, side,
                   join(heavy->entry, side, outer, account_tree_ref(inner->side[side])),
                   join(entry, side, account_tree_ref(inner->side[!side]), light));
    account_tree_unref(heavy);
    return top;
}

/* As join, for sides that were in balance before one of them gained or lost an entry. */
static struct account_tree *balance(struct account_entry entry, bool side,
                                    struct account_tree *near, struct account_tree *far)
{
    if (weight_of(near) > WEIGHT_RATIO_MAX * weight_of(far))
        return rotate(entry, side, near, far);
    if (weight_of(far) > WEIGHT_RATIO_MAX * weight_of(near))
        return rotate(entry, !side, far, near);
    return join(entry, side, near, far);
}

struct account_tree *account_tree_with(const struct account_tree *tree, struct account_entry entry)
{
    if (tree == NULL)
        return join(entry, false, NULL, NULL);

    int order = span_cmp(*entry.name, *tree->entry.name);
    bool side = order > 0;
    struct account_tree *far = account_tree_ref(tree->side[!side]);

    if (order == 0)
        return join(entry, side, account_tree_ref(tree->side[side]), far);
    return balance(tree->entry, side, account_tree_with(tree->side[side], entry), far);
}

struct account_tree *account_tree_without(const struct account_tree *tree, struct span name)
{
    CP_ASSERT(tree != NULL);

    int order = span_cmp(name, *tree->entry.name);
    bool side = order >= 0;
    struct account_tree *far = account_tree_ref(tree->side[!side]);

    if (order != 0)
        return balance(tree->entry, side, account_tree_without(tree->side[side], name), far);
    if (tree->side[side] == NULL)
        return far;

    struct account_entry next = entry_at(tree->side[side], 0);

    return balance(next, side, account_tree_without(tree->side[side], *next.name), far);
}
