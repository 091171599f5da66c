/* A line of an import: what is taken can be written, and reads back as the same. */
#include "client/tree/tree_line.h"
#include "fuzz.h"

#include <stdlib.h>

int LLVMFuzzerTestOneInput(const uint8_t *bytes, size_t n)
{
    struct buf strings = {0}, why = {0}, written = {0}, again = {0};
    struct tree_line l;

    if (tree_line_read(span_make(bytes, n), &strings, &l, &why)) {
        tree_line_write(&written, &l);
        if (why.len > 0 ||
            !tree_line_read(span_make(written.ptr, written.len - 1), &strings, &l, &why))
            abort();
        tree_line_write(&again, &l);
        if (!span_eq(buf_as_span(&written), buf_as_span(&again)))
            abort();
    } else if (why.len == 0) {
        abort();
    }
    buf_fini(&strings);
    buf_fini(&why);
    buf_fini(&written);
    buf_fini(&again);
    return 0;
}
