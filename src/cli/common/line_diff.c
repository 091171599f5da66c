#include "cli/common/line_diff.h"

#include "base/mem.h"
#include "base/num.h"
#include "cli/common/preview.h"

/* Returns the lines, for mem_free. */
static struct span *split(struct span text, size_t *count)
{
    *count = 0;
    for (struct span rest = text; rest.len > 0; span_cut(&rest, '\n'))
        ++*count;

    struct span *lines = mem_zalloc((*count + 1) * sizeof(*lines));

    for (size_t i = 0; i < *count; i++)
        lines[i] = span_cut(&text, '\n');
    return lines;
}

static void add_line(struct buf *out, char sign, struct span line)
{
    buf_printf(out, "    %c ", sign);
    preview_text(out, line);
    buf_char(out, '\n');
}

static void add_differences(struct buf *out, const struct span *a, size_t n, const struct span *b,
                            size_t m)
{
    size_t i = 0, k = 0, width = m + 1;

    if ((uint64_t)n * m <= LINE_DIFF_PAIRS_MAX) {
        /* The length of the longest common subsequence of a[row...] and b[column...]. */
        uint16_t *common = mem_zalloc((n + 1) * width * sizeof(*common));

        for (size_t row = n; row-- > 0;) {
            for (size_t column = m; column-- > 0;) {
                uint16_t *at = &common[row * width + column];

                *at = (uint16_t)(span_eq(a[row], b[column]) ? at[width + 1] + 1U
                                                            : num_max(at[width], at[1]));
            }
        }
        while (i < n && k < m) {
            const uint16_t *at = &common[i * width + k];

            if (span_eq(a[i], b[k])) {
                i++;
                k++;
            } else if (at[width] >= at[1]) {
                add_line(out, '-', a[i++]);
            } else {
                add_line(out, '+', b[k++]);
            }
        }
        mem_free(common);
    }
    while (i < n)
        add_line(out, '-', a[i++]);
    while (k < m)
        add_line(out, '+', b[k++]);
}

void line_diff(struct buf *out, struct span before, struct span after)
{
    size_t n, m, first = 0;
    struct span *a = split(before, &n), *b = split(after, &m);

    while (first < n && first < m && span_eq(a[first], b[first]))
        first++;
    while (first < n && first < m && span_eq(a[n - 1], b[m - 1])) {
        n--;
        m--;
    }
    add_differences(out, a + first, n - first, b + first, m - first);
    mem_free(a);
    mem_free(b);
}
