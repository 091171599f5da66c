/* The readers of push, and that of import. A source is refused with a reason, or gives a tree of
 * clean keys below the key, from which a plan can be made. */
#include "base/proto/url.h"
#include "cli/push/plan.h"
#include "cli/push/source_tree.h"
#include "cli/tree/key_path.h"
#include "fuzz.h"

#include <sys/mman.h>
#include <unistd.h>

static void check_tree(const struct tree_input *in)
{
    struct push_plan plan;

    for (size_t i = 1; i < in->count; i++) {
        const struct tree_entry *before = &in->entries[i - 1];
        struct span key = tree_entry_key(&in->entries[i]);
        struct buf clean = {0};

        CP_ASSERT(url_clean_path(&clean, key) && key_path_is_below(key, SPAN("/top")));
        CP_ASSERT(key_path_order(tree_entry_key(before), key) < 0);
        CP_ASSERT(before->kind == TREE_DIR || !key_path_is_below(key, tree_entry_key(before)));
        buf_fini(&clean);
    }

    bool planned = push_plan_make(&plan, in, &(struct fetched_tree){0}, true);

    CP_ASSERT(planned == (plan.error.len == 0) && plan.counts.written > 0);
    push_plan_fini(&plan);
}

static void try_push(source_reader *reader, struct span bytes)
{
    struct source_tree tree;
    struct buf text = {0};

    buf_span(&text, bytes);

    bool good = source_tree_init(&tree, "file", SPAN("/top")) &&
                source_read_text(&tree, reader, &text) && source_tree_end(&tree);

    CP_ASSERT(good == (tree.error.len == 0));
    if (good)
        check_tree(&tree.input);
    source_tree_fini(&tree);
    buf_fini(&text);
}

static void try_import(struct span bytes)
{
    int fd = memfd_create("input", 0);
    struct tree_input in;
    struct buf why = {0};

    CP_ASSERT(pwrite(fd, bytes.ptr, bytes.len, 0) == (ssize_t)bytes.len);

    int rc = tree_input_read(&in, fd, 0, &why);

    CP_ASSERT((rc == 0) == (why.len == 0));
    tree_input_fini(&in);
    buf_fini(&why);
    close(fd);
}

int LLVMFuzzerTestOneInput(const uint8_t *bytes, size_t n)
{
    try_push(source_read_json, span_make(bytes, n));
    try_push(source_read_yaml, span_make(bytes, n));
    try_push(source_read_env, span_make(bytes, n));
    try_import(span_make(bytes, n));
    return 0;
}
