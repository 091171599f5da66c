/* The tar input of `service install`. Only a whole archive of files and directories is accepted,
 * whatever the files contain. */
#include "base/buf.h"
#include "fuzz.h"
#include "service/install/archive.h"

#include <stdio.h>

#define BLOCK_BYTES ((size_t)512)

enum { SIZE_AT = 124, TYPE_AT = 156, MAGIC_AT = 257 };

static const char end_mark[2 * BLOCK_BYTES];

static bool is_accepted(struct span archive)
{
    struct err e = {0};
    int rv = archive_check(archive, &e);

    CP_ASSERT(rv == 0 || (rv == ERR_MALFORMED && e.text[0] != '\0'));
    return rv == 0;
}

static void add_entry(struct buf *archive, char type, struct span content)
{
    char header[BLOCK_BYTES] = "name";

    snprintf(header + SIZE_AT, TYPE_AT - SIZE_AT, "%011zo", content.len);
    header[TYPE_AT] = type;
    memcpy(header + MAGIC_AT, "ustar", sizeof("ustar"));
    buf_add(archive, header, sizeof(header));
    buf_span(archive, content);
    buf_add(archive, end_mark, -content.len % BLOCK_BYTES);
}

static void check_as_archive(struct span input)
{
    struct buf longer = {0};

    if (!is_accepted(input))
        return;
    CP_ASSERT(span_ends(input, span_make(end_mark, sizeof(end_mark))));
    buf_span(&longer, input);
    buf_char(&longer, '\0');
    CP_ASSERT(is_accepted(buf_as_span(&longer)));
    buf_char(&longer, 'x');
    CP_ASSERT(!is_accepted(buf_as_span(&longer)));
    buf_fini(&longer);
}

/* Packs CONTENT as a file, and then an empty entry of that TYPE. */
static void check_as_content(struct span content, char type, bool is_allowed)
{
    struct buf archive = {0};

    add_entry(&archive, '0', content);
    CP_ASSERT(!is_accepted(buf_as_span(&archive)));
    add_entry(&archive, type, SPAN(""));
    buf_add(&archive, end_mark, sizeof(end_mark));
    CP_ASSERT(is_accepted(buf_as_span(&archive)) == is_allowed);
    CP_ASSERT(!is_accepted(span_make(archive.ptr, archive.len - 1)));
    CP_ASSERT(!is_accepted(span_make(archive.ptr, content.len)));
    buf_fini(&archive);
}

int LLVMFuzzerTestOneInput(const uint8_t *bytes, size_t n)
{
    struct span input = span_make(bytes, n);

    check_as_archive(input);
    check_as_content(input, '5', true);
    /* A symbolic link, two kinds of devices, and a pipe. */
    for (const char *type = "2346"; *type != '\0'; type++)
        check_as_content(input, *type, false);
    return 0;
}
