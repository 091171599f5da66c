#include "cli/common/line_diff.h"

#include "base/mem.h"
#include "base/num.h"
#include "cli/common/preview.h"

/* One of the two texts. The lines from `start` to before `at` are those of the current hunk. */
struct side {
    struct span *lines;
    size_t count, start, at;
};

struct diff {
    struct buf *out;
    bool is_unified; /* then a line includes its line end, since the last one can lack it */
    struct side before, after;
};

static struct side split(struct span text, bool keeps_ends)
{
    struct side side = {0};

    while (text.len > 0) {
        size_t bytes = text.len;
        struct span line = span_cut(&text, '\n');

        line.len = keeps_ends ? bytes - text.len : line.len;
        side.lines = mem_grow(side.lines, side.count, sizeof(line));
        side.lines[side.count++] = line;
    }
    return side;
}

/* An empty range is named after the line before it. */
static void add_range(struct buf *out, char sign, const struct side *side)
{
    size_t count = side->at - side->start;

    buf_printf(out, " %c%zu", sign, side->start + (count > 0));
    if (count != 1)
        buf_printf(out, ",%zu", count);
}

static void add_lines(const struct diff *d, char sign, const struct side *side)
{
    for (size_t i = side->start; i < side->at; i++) {
        struct span line = side->lines[i];

        if (d->is_unified) {
            buf_char(d->out, sign);
            buf_span(d->out, line);
            if (line.ptr[line.len - 1] != '\n')
                buf_lit(d->out, "\n\\ No newline at end of file\n");
        } else {
            buf_printf(d->out, "    %c ", sign);
            preview_text(d->out, line);
            buf_char(d->out, '\n');
        }
    }
}

static void add_hunk(const struct diff *d)
{
    if (d->is_unified && (d->before.at > d->before.start || d->after.at > d->after.start)) {
        buf_lit(d->out, "@@");
        add_range(d->out, '-', &d->before);
        add_range(d->out, '+', &d->after);
        buf_lit(d->out, " @@\n");
    }
    add_lines(d, '-', &d->before);
    add_lines(d, '+', &d->after);
}

static void pass_common_line(struct diff *d)
{
    add_hunk(d);
    d->before.start = ++d->before.at;
    d->after.start = ++d->after.at;
}

/* Passes a longest common subsequence of the lines ahead. */
static void pass_common_lines(struct diff *d)
{
    size_t first = d->before.at, n = d->before.count - first, m = d->after.count - first;

    if (n == 0 || m == 0 || (uint64_t)n * m > LINE_DIFF_PAIRS_MAX)
        return;

    const struct span *a = d->before.lines + first, *b = d->after.lines + first;
    size_t width = m + 1;
    /* The length of the longest common subsequence of a[row...] and b[column...]. */
    uint16_t *common = mem_zalloc((n + 1) * width * sizeof(*common));

    for (size_t row = n; row-- > 0;) {
        for (size_t column = m; column-- > 0;) {
            uint16_t *at = &common[row * width + column];

            *at = (uint16_t)(span_eq(a[row], b[column]) ? at[width + 1] + 1U
                                                        : num_max(at[width], at[1]));
        }
    }
    while (d->before.at < d->before.count && d->after.at < d->after.count) {
        size_t row = d->before.at - first, column = d->after.at - first;
        const uint16_t *at = &common[row * width + column];

        if (span_eq(a[row], b[column]))
            pass_common_line(d);
        else if (at[width] >= at[1])
            d->before.at++;
        else
            d->after.at++;
    }
    mem_free(common);
}

static void compare(struct buf *out, struct span before, struct span after, bool is_unified)
{
    struct diff d = {out, is_unified, split(before, is_unified), split(after, is_unified)};
    struct side *a = &d.before, *b = &d.after;

    while (a->at < a->count && b->at < b->count && span_eq(a->lines[a->at], b->lines[b->at]))
        pass_common_line(&d);
    while (a->at < a->count && b->at < b->count &&
           span_eq(a->lines[a->count - 1], b->lines[b->count - 1])) {
        a->count--;
        b->count--;
    }
    pass_common_lines(&d);
    a->at = a->count;
    b->at = b->count;
    add_hunk(&d);
    mem_free(a->lines);
    mem_free(b->lines);
}

void line_diff(struct buf *out, struct span before, struct span after)
{
    compare(out, before, after, false);
}

void line_diff_unified(struct buf *out, struct span before, struct span after)
{
    compare(out, before, after, true);
}
