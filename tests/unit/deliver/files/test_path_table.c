/* A table keeps its entries in the order of a tree, in whatever order they come. */
#include "base/buf.h"
#include "deliver/files/path_table.h"
#include "test.h"

static const char *const paths[] = {"a/b/c", "a.b", "a/d", "b"};

TEST(entries_are_linked_in_order_with_their_parents, .times = 2 * CP_COUNT(paths))
{
    SCOPED(path_table) table = {0};
    SCOPED(buf) text = {0};

    for (size_t k = 0; k < CP_COUNT(paths); k++) {
        size_t at = (size_t)_i / 2 + (_i % 2 == 0 ? k : CP_COUNT(paths) - k);

        path_table_add(&table, span_of(paths[at % CP_COUNT(paths)]), sizeof(struct path_entry));
    }
    for (const struct path_entry *at = path_table_top(&table); at != NULL; at = path_entry_next(at))
        buf_printf(&text, "%zu%s ", at->depth, at->path.ptr);
    ck_assert_str_eq(buf_cstr(&text), "0 1a 2a/b 3a/b/c 2a/d 1a.b 1b ");

    const void *a = path_table_find(&table, SPAN("a")), *b = path_table_find(&table, SPAN("a/b"));
    const void *d = path_table_add(&table, SPAN("a/d"), sizeof(struct path_entry));

    ck_assert(path_entry_child(a) == b && path_entry_sibling(b) == d && path_entry_parent(d) == a);
    ck_assert(path_entry_child(d) == NULL && path_entry_sibling(d) == NULL);
    ck_assert(path_entry_after(a) == path_table_find(&table, SPAN("a.b")));
    ck_assert(path_table_find(&table, SPAN("a/c")) == NULL && table.count == 7);
}
