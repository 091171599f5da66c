#include "cluster/engine/guards/lineage.h"

#include "base/num.h"
#include "base/reader.h"

bool lineage_from_numbers(struct lineage *out, const uint64_t numbers[LINEAGE_NUMBERS])
{
    memcpy(out, numbers, sizeof(*out));
    bool is_valid = out->n <= LINEAGE_TERMS;
    for (unsigned i = 1; is_valid && i < out->n; i++)
        is_valid = out->terms[i - 1].first < out->terms[i].first;
    return is_valid;
}

/* 0: unknown. */
static uint64_t term_at(const struct lineage *l, uint64_t index)
{
    for (uint64_t i = l->n; i-- > 0;)
        if (l->terms[i].first <= index)
            return l->terms[i].term;
    return 0;
}

uint64_t lineage_last_term(const struct lineage *l)
{
    return term_at(l, UINT64_MAX);
}

static void cut_after(struct lineage *l, uint64_t index)
{
    while (l->n > 0 && l->terms[l->n - 1].first > index)
        l->n--;
    l->applied = num_min(l->applied, index);
}

void lineage_add_term(struct lineage *l, struct lineage_term term)
{
    if (term.term == lineage_last_term(l))
        return;
    if (l->n == LINEAGE_TERMS)
        memmove(l->terms, l->terms + 1, --l->n * sizeof(term));
    l->terms[l->n++] = term;
}

void lineage_append(struct lineage *l, uint64_t first, const struct log_entry *entries, size_t n)
{
    cut_after(l, first - 1);
    for (size_t i = 0; i < n; i++) {
        struct lineage_term term = {.term = entries[i].term, .first = first + i};
        if (entries[i].type == ENTRY_BARRIER)
            term.id = reader_uint(&(struct reader){.rest = blob_span(entries[i].payload)}, 8);
        lineage_add_term(l, term);
    }
}

void lineage_rebase(struct lineage *l, uint64_t index, uint64_t term, const struct lineage *source)
{
    *l = term_at(source, index) == term ? *source : (struct lineage){.n = 0};
    cut_after(l, index);
    lineage_add_term(l, (struct lineage_term){.term = term, .first = index});
    l->applied = l->commit_term = 0;
}

enum lineage_verdict lineage_compare(const struct lineage *a, const struct lineage *b,
                                     uint64_t index)
{
    for (const struct lineage_term *x = a->terms; x < a->terms + a->n; x++)
        for (const struct lineage_term *y = b->terms; y < b->terms + b->n; y++)
            if (x->term == y->term && x->id != 0 && y->id != 0 && x->id != y->id)
                return LINEAGE_DIFFERENT;
    if (term_at(a, index) == 0 || term_at(b, index) == 0)
        return LINEAGE_UNKNOWN;
    return term_at(a, index) == term_at(b, index) ? LINEAGE_SAME : LINEAGE_DIFFERENT;
}
