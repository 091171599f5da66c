#include "base/spelling.h"

#include "base/num.h"

#include <string.h>

/* Row I of the table of distances between prefixes; ROWS[0] becomes it, the two before follow. */
static void next_row(unsigned rows[3][SPELLING_BYTES + 1], struct span a, struct span b, size_t i)
{
    memmove(rows[1], rows[0], 2 * sizeof(rows[0]));
    rows[0][0] = (unsigned)i;
    for (size_t j = 1; j <= b.len; j++) {
        bool same = a.ptr[i - 1] == b.ptr[j - 1];
        uint64_t best = num_min(rows[1][j], rows[0][j - 1]) + 1;
        best = num_min(best, rows[1][j - 1] + !same);
        if (i > 1 && j > 1 && a.ptr[i - 1] == b.ptr[j - 2] && a.ptr[i - 2] == b.ptr[j - 1])
            best = num_min(best, rows[2][j - 2] + 1);
        rows[0][j] = (unsigned)best;
    }
}

unsigned spelling_distance(struct span a, struct span b)
{
    unsigned rows[3][SPELLING_BYTES + 1];
    if (a.len >= SPELLING_BYTES || b.len >= SPELLING_BYTES)
        return SPELLING_BYTES;
    memset(rows, 0, sizeof(rows));
    for (size_t j = 0; j <= b.len; j++)
        rows[0][j] = (unsigned)j;
    for (size_t i = 1; i <= a.len; i++)
        next_row(rows, a, b, i);
    return rows[0][b.len];
}

void spelling_consider(struct spelling_search *search, const char *known)
{
    unsigned distance = spelling_distance(search->given, span_of(known));
    size_t bytes = search->given.len;
    bool is_near = distance < SPELLING_BYTES && distance <= 1 + bytes / 5 && distance < bytes;

    if (is_near && (search->nearest == NULL || distance < search->distance)) {
        search->nearest = known;
        search->distance = distance;
    }
}
