#include "base/proto/response_head.h"

#define BLANKS " \t\n"

bool response_head_add(struct buf *head, struct span line)
{
    if (span_starts(line, SPAN("HTTP/"))) {
        buf_clear(head);
        return true;
    }
    if (head->len + line.len > RESPONSE_HEAD_BYTES_MAX)
        return false;
    if (head->len > 0 && (span_starts(line, SPAN(" ")) || span_starts(line, SPAN("\t"))))
        head->ptr[head->len - 1] = ' '; /* the line continues the last field */
    buf_span(head, span_trim(span_cut(&line, '\r'), BLANKS));
    buf_lit(head, "\n");
    return true;
}

bool response_head_next(struct span *rest, struct span *name, struct span *value)
{
    for (struct span line; (line = span_cut(rest, '\n')).len > 0;) {
        if (!span_contains(line, SPAN(":")))
            continue;
        *name = span_cut(&line, ':');
        *value = span_trim(line, BLANKS);
        return true;
    }
    return false;
}

struct span response_head_find(const struct buf *head, const char *name)
{
    struct span rest = buf_as_span(head), found, value;

    while (response_head_next(&rest, &found, &value)) {
        if (span_eq_nocase(found, name))
            return value;
    }
    return SPAN("");
}
