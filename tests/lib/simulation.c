#include "simulation.h"

#include "base/check.h"
#include "base/mem.h"

#include <string.h>

uint64_t simulation_random(uint64_t *state)
{
    *state ^= *state << 13;
    *state ^= *state >> 7;
    *state ^= *state << 17;
    return *state * UINT64_C(0x2545F4914F6CDD1D);
}

uint64_t sim_mix(uint64_t h, uint64_t v)
{
    h ^= v + UINT64_C(0x9e3779b97f4a7c15) + (h << 6) + (h >> 2);
    h *= UINT64_C(0xff51afd7ed558ccd);
    return h ^ (h >> 32);
}

static bool before(const struct agenda_entry *a, const struct agenda_entry *b)
{
    return a->at < b->at || (a->at == b->at && a->order < b->order);
}

void agenda_push(struct agenda *a, uint64_t at, const void *event, size_t bytes)
{
    struct agenda_entry entry = {.at = at, .order = ++a->pushed};

    CP_ASSERT(bytes <= sizeof(entry.event));
    memcpy(entry.event, event, bytes);
    if (a->n == a->capacity) {
        a->capacity = a->capacity == 0 ? 1024 : a->capacity * 2;
        a->entries = mem_realloc(a->entries, a->capacity * sizeof(entry));
    }

    size_t i = a->n++;

    for (; i > 0 && before(&entry, &a->entries[(i - 1) / 2]); i = (i - 1) / 2)
        a->entries[i] = a->entries[(i - 1) / 2];
    a->entries[i] = entry;
}

bool agenda_pop(struct agenda *a, void *event, size_t bytes)
{
    if (a->n == 0)
        return false;
    memcpy(event, a->entries[0].event, bytes);

    struct agenda_entry last = a->entries[--a->n];
    size_t i = 0;

    for (size_t child = 1; child < a->n; i = child, child = 2 * i + 1) {
        if (child + 1 < a->n && before(&a->entries[child + 1], &a->entries[child]))
            child++;
        if (!before(&a->entries[child], &last))
            break;
        a->entries[i] = a->entries[child];
    }
    a->entries[i] = last;
    return true;
}

void agenda_fini(struct agenda *a)
{
    mem_free(a->entries);
    *a = (struct agenda){0};
}
