/* The readers of documents, and that of import. A source is refused with a reason, or gives a tree
 * of clean keys below the key, from which a plan can be made. */
#include "base/proto/url.h"
#include "client/document/merge.h"
#include "client/document/read.h"
#include "client/tree/key_path.h"
#include "client/tree/tree_input.h"
#include "deliver/checkout/source_tree.h"
#include "deliver/push/plan.h"
#include "fuzz.h"

#include <sys/mman.h>
#include <unistd.h>

static void check_tree(const struct tree *in)
{
    struct push_plan plan;

    for (size_t i = 1; i < in->count; i++) {
        const struct tree_node *before = &in->nodes[i - 1];
        struct span key = in->nodes[i].key;
        struct buf clean = {0};

        CP_ASSERT(url_clean_path(&clean, key) && key_path_is_below(key, SPAN("/top")));
        CP_ASSERT(key_path_order(before->key, key) < 0);
        CP_ASSERT(before->is_dir || !key_path_is_below(key, before->key));
        buf_fini(&clean);
    }

    bool planned =
        push_plan_make(&plan, in, &(struct tree){0}, &(struct push_rules){.deletes = true});

    CP_ASSERT(planned == (plan.error.len == 0) && plan.counts.written > 0);
    push_plan_fini(&plan);
}

/* A document that is merged with itself stays as it is. */
static void check_merge(const struct document *d)
{
    const struct document_node *layers[] = {d->nodes, d->nodes};
    struct document merged = {0};

    CP_ASSERT(document_merge(&merged, layers, CP_COUNT(layers)) && merged.count == d->count);
    for (size_t i = 0; i < d->count; i++) {
        const struct document_node *a = &d->nodes[i], *b = &merged.nodes[i];

        CP_ASSERT(span_eq(a->name, b->name) && span_eq(a->text, b->text));
        CP_ASSERT(a->kind == b->kind && a->count == b->count);
    }
    document_fini(&merged);
}

static void try_push(document_reader *reader, struct span bytes)
{
    struct document d = {.place.origin = SPAN("file")};
    struct tree keys = {0};
    bool good = document_read(&d, reader, SPAN(""), bytes);

    if (good)
        check_merge(&d);
    good = good && source_tree_add_keys(&keys, &d, &(struct read_path){.key = "/top"});
    CP_ASSERT(good == (d.error.len == 0));
    if (good)
        check_tree(&keys);
    tree_fini(&keys);
    document_fini(&d);
}

static void try_import(struct span bytes)
{
    int fd = memfd_create("input", 0);
    struct tree_input in;
    struct buf why = {0};

    CP_ASSERT(pwrite(fd, bytes.ptr, bytes.len, 0) == (ssize_t)bytes.len);

    int rc = tree_input_read(&in, fd, TREE_INPUT_LIMITS, 0, &why);

    CP_ASSERT((rc == 0) == (why.len == 0));
    tree_input_fini(&in);
    buf_fini(&why);
    close(fd);
}

int LLVMFuzzerTestOneInput(const uint8_t *bytes, size_t n)
{
    try_push(document_read_json, span_make(bytes, n));
    try_push(document_read_yaml, span_make(bytes, n));
    try_push(document_read_env, span_make(bytes, n));
    try_import(span_make(bytes, n));
    return 0;
}
