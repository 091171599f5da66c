#include "base/proto/response_head.h"

static bool is_space(char c)
{
    return c == ' ' || c == '\t' || c == '\n';
}

static struct span trimmed(struct span s)
{
    while (s.len > 0 && is_space(s.ptr[0]))
        s = span_from(s, 1);
    while (s.len > 0 && is_space(s.ptr[s.len - 1]))
        s.len--;
    return s;
}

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
    buf_span(head, trimmed(span_cut(&line, '\r')));
    buf_lit(head, "\n");
    return true;
}

bool response_head_next(struct span *rest, struct span *name, struct span *value)
{
    for (struct span line; (line = span_cut(rest, '\n')).len > 0;) {
        if (!span_contains(line, SPAN(":")))
            continue;
        *name = span_cut(&line, ':');
        *value = trimmed(line);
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
