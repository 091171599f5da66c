#include "client/requests/key_query.h"

#include "client/requests/pairs.h"

static void add_switch(struct buf *pairs, const char *name, bool value, bool names_default)
{
    if (value || names_default)
        pair_bool(pairs, name, value);
}

/* The parameters of etcd are in alphabetical order, because etcdctl sends them so. */
void key_query_encode(const struct key_query *q, struct buf *pairs)
{
    bool names_read_defaults = q->names_defaults && !q->waits;

    if (q->at.len > 0)
        pair_text(pairs, "at", q->at);
    if (q->has_min_index) {
        pair_begin(pairs, "minIndex");
        buf_i64(pairs, q->min_index);
    }
    pair_flag(pairs, "hidden", q->has_hidden);
    if (q->has_sizes)
        pair_text(pairs, "keys", SPAN("sizes"));
    else
        pair_flag(pairs, "keys", q->omits_values);
    if (q->facts != KEY_FACTS_NONE)
        pair_text(pairs, "facts", q->facts == KEY_FACTS_MODE ? SPAN("mode") : SPAN("true"));
    if (q->has_depth)
        pair_number(pairs, "depth", q->depth);
    if (q->limit > 0)
        pair_number(pairs, "limit", q->limit);
    pair_flag(pairs, "value64", q->has_exact_values);
    add_switch(pairs, "quorum", q->needs_quorum, names_read_defaults);
    pair_flag(pairs, "raw", q->is_raw);
    add_switch(pairs, "recursive", q->is_recursive, q->names_defaults || q->waits);
    add_switch(pairs, "sorted", q->is_sorted, names_read_defaults);
    pair_flag(pairs, "wait", q->waits);
    if (q->waits && (q->wait_index > 0 || q->names_defaults))
        pair_number(pairs, "waitIndex", q->wait_index);
    if (q->has_timeout)
        pair_number(pairs, "timeout", q->timeout_s);
    if (q->before > 0)
        pair_number(pairs, "before", q->before);
}
