/* The diff and the search of trees, compared with a twin that looks at every pair of nodes. */

#include "base/buf.h"
#include "base/clock.h"
#include "base/proto/key_mode.h"
#include "client/tree/key_path.h"
#include "client/tree/tree_diff.h"
#include "test.h"

#include <stdlib.h>

#define ROUNDS 400

/* "a-" and "a!" sort before "a/x" as bytes, but after it as paths. */
static const char *const names[] = {"a", "a!", "a-", "ab", "\xc3\xa9"};

static unsigned draw(unsigned *seed, unsigned choices)
{
    return (unsigned)rand_r(seed) / 16 % choices;
}

/* Adds the node `key` and random nodes below it, out of order. */
static void grow(struct tree *tree, struct buf *key, unsigned levels, unsigned *seed)
{
    size_t at = tree->count, bytes = key->len;
    struct tree_node node = {.key = buf_as_span(key)};

    node.is_dir = bytes == 0 || (levels > 0 && draw(seed, 4) > 0);
    if (!node.is_dir)
        node.value = span_make("xy", draw(seed, 3));
    node.has_expiration = draw(seed, 3) == 0;
    node.expires_ns = (int64_t)draw(seed, 4) * NS_PER_S;
    tree_add(tree, &node);
    for (size_t i = CP_COUNT(names); node.is_dir && i-- > 0;) {
        if (draw(seed, 2) == 0)
            continue;
        buf_printf(key, "/%s", names[i]);
        grow(tree, key, levels - 1, seed);
        key->len = bytes;
    }
    tree->nodes[at].is_empty = node.is_dir && tree->count == at + 1;
}

static struct tree_range random_tree(struct tree *tree, const char *top, unsigned *seed)
{
    SCOPED(buf) key = {0};

    buf_printf(&key, "%s", top);
    if (draw(seed, 20) > 0)
        grow(tree, &key, 3, seed);
    tree_sort(tree);
    return tree_range_of(tree, strlen(top));
}

static const struct tree_node *naive_find(struct tree_range range, struct span path)
{
    for (size_t i = 0; i < range.count; i++) {
        if (span_eq(tree_range_path(range, i), path))
            return &range.nodes[i];
    }
    return NULL;
}

static bool naive_differ(const struct tree_node *a, const struct tree_node *b)
{
    return !span_eq(a->value, b->value) || a->has_expiration != b->has_expiration ||
           (a->has_expiration && llabs(a->expires_ns - b->expires_ns) >= 2 * NS_PER_S);
}

static size_t count_of(const struct tree_changes *changes, const struct tree_node *before,
                       const struct tree_node *after)
{
    size_t count = 0;

    for (size_t i = 0; i < changes->count; i++)
        count += changes->items[i].before == before && changes->items[i].after == after;
    return count;
}

/* Checks the changes that the nodes of one side need, and returns their number. An update counts
 * for the side before. */
static size_t check_side(const struct tree_changes *changes, struct tree_range own,
                         struct tree_range other, bool is_before)
{
    size_t count = 0;

    for (size_t i = 0; i < own.count; i++) {
        const struct tree_node *node = &own.nodes[i];
        const struct tree_node *twin = naive_find(other, tree_range_path(own, i));

        ck_assert_ptr_eq(tree_range_find(other, tree_range_path(own, i)), twin);
        if (twin != NULL && twin->is_dir != node->is_dir)
            twin = NULL;
        if (twin != NULL ? !is_before || !naive_differ(node, twin)
                         : node->is_dir && !node->is_empty)
            continue;
        ck_assert_uint_eq(is_before ? count_of(changes, node, twin) : count_of(changes, NULL, node),
                          1);
        count++;
    }
    return count;
}

TEST(changes_are_those_of_the_naive_twin)
{
    static const char *const tops[] = {"", "/z", "/a/long/way"};

    for (unsigned round = 0; round < ROUNDS; round++) {
        unsigned seed = round;
        SCOPED(tree) old = {0};
        SCOPED(tree) new = {0};
        SCOPED(tree_changes) changes = {0};
        struct tree_range before = random_tree(&old, tops[round % 3], &seed);
        struct tree_range after = random_tree(&new, tops[round / 3 % 3], &seed);
        struct tree_diff diff = {before, after};
        struct tree_change pair;
        struct span last = {0};

        for (size_t i = 0; tree_diff_next(&diff, &pair); i++) {
            struct span path =
                span_from(pair.key, pair.before != NULL ? before.top_bytes : after.top_bytes);

            ck_assert_msg(i == 0 || key_path_order(last, path) < 0, "round %u", round);
            ck_assert_ptr_eq(pair.before, naive_find(before, path));
            ck_assert_ptr_eq(pair.after, naive_find(after, path));
            tree_changes_add_visible(&changes, pair);
            last = path;
        }
        ck_assert_uint_eq(changes.count, check_side(&changes, before, after, true) +
                                             check_side(&changes, after, before, false));
    }
}

TEST(a_skip_leaves_out_exactly_what_is_below)
{
    for (unsigned round = 0; round < ROUNDS; round++) {
        unsigned seed = round;
        SCOPED(tree) tree = {0};
        struct tree_range all = random_tree(&tree, "", &seed);

        for (size_t i = 0; i < tree.count; i++) {
            const struct tree_node *node = &tree.nodes[i];
            struct tree_diff diff = {.before = {node + 1, tree.count - i - 1, 0}};
            size_t below = 0;

            for (size_t k = 0; k < all.count; k++)
                below += key_path_is_below(all.nodes[k].key, node->key);
            tree_diff_skip_below(&diff, node);
            ck_assert(diff.before.nodes == node + 1 + below);
            ck_assert(tree_end_of(&tree, node) == node + 1 + below);
        }
    }
}

/* The server sorts by the real name, so the damaged one may seem to come too early. */
TEST(a_damaged_key_has_no_twin_and_hides_no_other)
{
    const struct tree_node old[] = {{.key = SPAN("/\xef\xbf\xbd"), .damaged_key = true},
                                    {.key = SPAN("/\xc3\xa9")}};
    const struct tree_node new[] = {{.key = old[1].key}, {.key = old[0].key}};
    const struct tree_node *want[][2] = {{&old[0], NULL}, {&old[1], &new[0]}, {NULL, &new[1]}};
    struct tree_diff diff = {{old, 2, 0}, {new, 2, 0}};
    struct tree_change pair;

    for (size_t i = 0; i < CP_COUNT(want); i++) {
        ck_assert(tree_diff_next(&diff, &pair));
        ck_assert(pair.before == want[i][0] && pair.after == want[i][1]);
    }
    ck_assert(!tree_diff_next(&diff, &pair));
}

TEST(a_damaged_value_equals_no_other)
{
    const struct tree_node exact = {.value = SPAN("\xef\xbf\xbd")};
    const struct tree_node damaged = {.value = exact.value, .damaged_value = true};

    ck_assert(tree_is_same_value(&exact, &exact));
    ck_assert(!tree_is_same_value(&exact, &damaged) && !tree_is_same_value(&damaged, &exact));
}

/* A key with the value "old" is overwritten. `written` is NULL if the write needs no mode. */
static const struct {
    const char *before, *after;
    enum tree_mode_origin origin;
    const char *value, *written;
    bool is_shown;
} modes[] = {
    {"600", "none", TREE_MODE_OF_KEY, "new", NULL, false},
    {"600", "644", TREE_MODE_OF_KEY, "new", NULL, false},
    {"600", "755", TREE_MODE_OF_FILE, "new", "700", true},
    {"600", "644", TREE_MODE_GIVEN, "old", "644", true},
    {"755", "644", TREE_MODE_OF_FILE, "old", "644", true},
    {"644", "600", TREE_MODE_OF_FILE, "old", NULL, false},
    {"644", "700", TREE_MODE_OF_FILE, "old", "755", true},
    {"644", "600", TREE_MODE_GIVEN, "old", "600", true},
    {"644", "600", TREE_MODE_GENERAL, "old", "600", true},
    {"none", "600", TREE_MODE_OF_FILE, "new", NULL, false},
    {"none", "600", TREE_MODE_OF_KEY, "new", "600", true},
    {"none", "755", TREE_MODE_OF_FILE, "old", "755", true},
    {"none", "644", TREE_MODE_OF_FILE, "old", NULL, false},
    {"none", "644", TREE_MODE_OF_FILE, "new", NULL, false},
    {"none", "644", TREE_MODE_GIVEN, "old", "644", true},
};

static struct tree_node node_with(const char *value, const char *mode_name)
{
    unsigned mode = 0;

    ck_assert(key_mode_read(span_of(mode_name), &mode));
    return (struct tree_node){.value = span_of(value), .mode = mode & KEY_MODE_ALL};
}

TEST(the_mode_of_an_overwritten_key, .times = CP_COUNT(modes))
{
    struct tree_node before = node_with("old", modes[_i].before);
    struct tree_node after = node_with(modes[_i].value, modes[_i].after);
    const struct tree_change change = {SPAN("/k"), &before, &after};

    after.mode_origin = modes[_i].origin;
    ck_assert_pstr_eq(tree_new_mode(&change), modes[_i].written);
    ck_assert_int_eq(tree_shows_new_mode(&change), modes[_i].is_shown);
}

TEST(a_closed_file_that_replaces_a_directory_is_closed)
{
    struct tree_node dir = {.is_dir = true}, file = node_with("secret", "600");

    file.mode_origin = TREE_MODE_OF_FILE;
    ck_assert_pstr_eq(tree_new_mode(&(struct tree_change){SPAN("/k"), &dir, &file}), "600");
}
