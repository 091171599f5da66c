/* num: strict numbers from text. */
#include "base/num.h"

#include "base/check.h"

bool num_u64(struct span s, uint64_t *out)
{
    uint64_t v = 0;

    if (s.len == 0)
        return false;
    for (size_t i = 0; i < s.len; i++) {
        if (s.ptr[i] < '0' || s.ptr[i] > '9')
            return false;

        uint64_t digit = (uint64_t)(s.ptr[i] - '0');

        if (__builtin_mul_overflow(v, (uint64_t)10, &v) || __builtin_add_overflow(v, digit, &v))
            return false;
    }
    *out = v;
    return true;
}

bool num_i64(struct span s, int64_t *out)
{
    bool negative = s.len > 0 && s.ptr[0] == '-', sign = negative || (s.len > 0 && s.ptr[0] == '+');
    uint64_t v;

    if (!num_u64(span_from(s, sign), &v) || v > (uint64_t)INT64_MAX + negative)
        return false;
    *out = (int64_t)(negative ? 0 - v : v);
    return true;
}

bool num_bool(struct span s, bool *out)
{
    static const struct {
        struct span word;
        bool value;
    } words[] = {
        {{"1", 1}, true},    {{"t", 1}, true},      {{"T", 1}, true},      {{"TRUE", 4}, true},
        {{"true", 4}, true}, {{"True", 4}, true},   {{"0", 1}, false},     {{"f", 1}, false},
        {{"F", 1}, false},   {{"FALSE", 5}, false}, {{"false", 5}, false}, {{"False", 5}, false},
    };

    for (size_t i = 0; i < CP_COUNT(words); i++) {
        if (span_eq(s, words[i].word)) {
            *out = words[i].value;
            return true;
        }
    }
    return false;
}

/* Removes LETTER, in either case, from the end of S if it is there. */
static bool cut_letter(struct span *s, char letter)
{
    bool found = s->len > 0 && (s->ptr[s->len - 1] | 0x20) == letter;

    s->len -= found;
    return found;
}

bool num_size(struct span s, uint64_t *out)
{
    static const char units[] = "kmgt";
    unsigned shift = 0;
    uint64_t v;

    (void)cut_letter(&s, 'b');
    bool needs_unit = cut_letter(&s, 'i');
    for (unsigned i = 0; shift == 0 && units[i] != '\0'; i++)
        if (cut_letter(&s, units[i]))
            shift = 10 * (i + 1);
    if ((needs_unit && shift == 0) || !num_u64(s, &v) || v > UINT64_MAX >> shift)
        return false;
    *out = v << shift;
    return true;
}
