#include "data/store/history/past_list.h"

#include "data/store/node.h"
#include "data/store/path.h"

void past_list_begin(struct past_list *l, const struct past *past, struct span key, uint64_t before)
{
    *l = (struct past_list){.past = past, .key = key};
    l->n_rules = before > 0 ? past_rules_near(past, key, &l->first_rule) : 0;
    l->left = mem_alloc(l->n_rules * sizeof *l->left);
    for (unsigned i = 0; i < l->n_rules; i++) {
        const struct past_rule *rule = past->rules[l->first_rule + i];
        size_t n = past_changes_until(rule, before - 1);
        while (n < rule->n_changes && rule->changes[n]->index < before)
            n++;
        l->left[i] = n;
    }
}

void past_list_fini(struct past_list *l)
{
    mem_free(l->left);
    buf_fini(&l->copies.path);
}

static const struct past_change *take_newest(struct past_list *l, const struct past_rule **rule)
{
    const struct past_change *newest = NULL;
    unsigned from = 0;
    for (unsigned i = 0; i < l->n_rules; i++) {
        if (l->left[i] == 0)
            continue;
        const struct past_change *c = l->past->rules[l->first_rule + i]->changes[l->left[i] - 1];
        if (newest == NULL || c->index > newest->index) {
            newest = c;
            from = i;
        }
    }
    if (newest != NULL) {
        l->left[from]--;
        *rule = l->past->rules[l->first_rule + from];
    }
    return newest;
}

static void find_replaced(struct past_copies *copies, struct past_item *item)
{
    const struct node *n;
    past_copies_begin(copies, item->change);
    while ((n = past_copies_next(copies)) != NULL) {
        struct span path = buf_as_span(&copies->path);
        if (span_eq(path, item->path))
            item->replaced = n;
        else if (!node_is_dir(n) && path_below(path, item->path))
            item->files++;
    }
}

bool past_list_next(struct past_list *l, struct past_item *out)
{
    const struct past_change *c;
    const struct past_rule *rule;
    while ((c = take_newest(l, &rule)) != NULL) {
        struct span path = past_change_path(c);
        bool clipped = path_below(l->key, path);
        if (!clipped && !path_within(path, l->key))
            continue;
        const struct past_change *first =
            c->index == c->txn_first ? c
                                     : rule->changes[past_changes_until(rule, c->txn_first - 1)];
        *out = (struct past_item){
            .change = c, .path = clipped ? l->key : path, .message = past_change_message(first)};
        find_replaced(&l->copies, out);
        if (!clipped || out->replaced != NULL)
            return true;
    }
    return false;
}
