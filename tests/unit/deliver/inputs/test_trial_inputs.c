/* The inputs that a trial makes of the real ones. */

#include "deliver/inputs/trial_inputs.h"
#include "test.h"

#define NODES_MAX 8

/* Nodes are words: `/dir`, or `/key=value`; the root is `.`. An operation may begin with `-`. */
static const struct {
    const char *key, *real, *operations;
    const char *want; /* NULL: they do not fit */
} rows[] = {
    {"/w", "/w /w/a=1 /w/b=2", "/w/b=3 /other=4", "/w /w/a=1 /w/b=3"},
    {"/w", "/w /w/a=1", "/w/z/y/x=1 /w/z/y/w=2 /w/0",
     "/w /w/0 /w/a=1 /w/z /w/z/y /w/z/y/w=2 /w/z/y/x=1"},
    {"/w", "/w /w/a /w/a/x=1 /w/a-b=2", "-/w/a", "/w /w/a-b=2"},
    {"/w", "/w /w/a /w/a/x=1", "-/w/a /w/a=1", "/w /w/a=1"},
    {"/w", "/w /w/a=1", "-/w/a /w/a/x=2", "/w /w/a /w/a/x=2"},
    {"/w", "/w /w/a /w/a/x=1", "-/w/a/x", "/w /w/a"},
    {"/w", "/w /w/a /w/a/x=1", "/w/a", "/w /w/a /w/a/x=1"},
    {"/w/a", "/w/a=1", "-/w", ""},
    {"/w/a", "/w/a=1", "/w/a=", "/w/a="},
    {"/w/a", "", "/w/a/b/c=1", "/w/a /w/a/b /w/a/b/c=1"},
    {"/", ". /a=1", "/b/c=2", ". /a=1 /b /b/c=2"},
    {"/w", "/w /w/a=1", "/w/a/x=2", NULL},
};

static struct tree_node next_node(struct span *words)
{
    struct span word = span_cut(words, ' ');
    bool is_dir = memchr(word.ptr, '=', word.len) == NULL;
    struct span key = span_cut(&word, '=');

    return (struct tree_node){
        .key = span_eq(key, SPAN(".")) ? SPAN("") : key, .value = word, .is_dir = is_dir};
}

static struct key_node *operations_of(struct span words)
{
    struct key_node *first = NULL;

    for (struct key_node **end = &first; words.len > 0; end = &(*end)->next) {
        struct tree_node n = next_node(&words);
        bool deletes = n.key.ptr[0] == '-';

        *end = key_node_copy(&(struct key_node){.action = span_of(deletes ? "delete" : "set"),
                                                .key = span_from(n.key, deletes),
                                                .value = n.value,
                                                .is_dir = n.is_dir});
    }
    return first;
}

static void check_content(const struct tree_node *top, struct span want)
{
    for (size_t i = 0; top != NULL && i < top->count; i++) {
        ck_assert_uint_gt(want.len, 0);

        struct tree_node n = next_node(&want);

        ck_assert_msg(span_eq(top[i].key, n.key) && span_eq(top[i].value, n.value) &&
                          top[i].is_dir == n.is_dir,
                      "node %zu", i);
    }
    ck_assert_uint_eq(want.len, 0);
}

TEST(operations_change_the_tree, .times = CP_COUNT(rows))
{
    struct trial_offer offer = {7, operations_of(span_of(rows[_i].operations))};
    struct inputs *real = inputs_new(1);
    struct tree_node nodes[NODES_MAX];
    size_t count = 0;
    struct err e;

    for (struct span words = span_of(rows[_i].real); words.len > 0;)
        nodes[count++] = next_node(&words);
    ck_assert_int_eq(inputs_set(real, 0, span_of(rows[_i].key), nodes, count, &e), 0);

    uint32_t stamp = real->items[0].stamp;
    struct inputs *tried = trial_inputs_apply(real, &offer, &e);

    inputs_free(real);
    trial_offer_fini(&offer);
    ck_assert_int_eq(tried != NULL, rows[_i].want != NULL);
    if (tried != NULL) {
        check_content(tried->items[0].content, span_of(rows[_i].want));
        ck_assert_uint_eq(tried->items[0].stamp, stamp);
    }
    inputs_free(tried);
}
