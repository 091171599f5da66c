/* The builder of documents, at its limits and one beyond. tests/system/templates has the rest. */
#include "base/mem.h"
#include "base/proto/limits.h"
#include "client/document/document.h"
#include "test.h"

#include <stdlib.h>

static const struct document_node list = {.kind = DOCUMENT_LIST}, item = {.kind = DOCUMENT_NULL};

static void assert_error(struct document *d, const char *start)
{
    ck_assert_msg(span_starts(buf_as_span(&d->error), span_of(start)), "%s", buf_cstr(&d->error));
    document_fini(d);
}

TEST(nodes)
{
    struct document d = {.place = {.origin = SPAN("/a"), .line = 7}};

    ck_assert(document_add(&d, list));
    for (size_t i = 0; i < DOCUMENT_NODES_MAX; i++)
        CP_ASSERT(document_add(&d, item));
    ck_assert(!document_add(&d, item));
    assert_error(&d, "/a:7: too large");
}

TEST(depth)
{
    struct document d = {.place.origin = SPAN("/a\n")};

    for (size_t i = 0; i < LIMIT_PATH_DEPTH; i++)
        CP_ASSERT(document_add(&d, list));
    ck_assert(document_add(&d, item) && document_add(&d, list));
    ck_assert(!document_add(&d, item));
    assert_error(&d, "\"/a\\n\": more than 1024 levels");
}

/* The top counts as "/x", and the value as "/x/name" and its text. */
TEST(bytes)
{
    size_t room = DOCUMENT_BYTES_MAX - strlen("/x") - strlen("/x/name");
    char *text = mem_zalloc(room + 1);

    for (size_t excess = 0; excess < 2; excess++) {
        const struct document_node value = {.name = SPAN("name"), .text = {text, room + excess}};
        struct document d = {.place = {.origin = SPAN("/a"), .line = 1}};

        ck_assert(document_add(&d, (struct document_node){.kind = DOCUMENT_MAP}));
        ck_assert(document_add(&d, value) == (excess == 0));
        assert_error(&d, excess == 0 ? "" : "/a:1: too large");
    }
    mem_free(text);
}
