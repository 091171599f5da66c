#include "data/store/trial_table.h"

#include "base/reader.h"
#include "data/store/pool.h"

#define RECORD_BYTES                                                                               \
    (sizeof(struct trial_record) + TRIAL_PARTS * (sizeof(struct blob) + POOL_OVERHEAD_BYTES))

bool trial_next_machine(struct span *machines, struct span *report)
{
    struct reader r = {.rest = *machines};

    *report = reader_span(&r, reader_uint(&r, 4));
    if (!r.short_of)
        *machines = r.rest;
    return !r.short_of;
}

bool trial_record_has_machine(const struct trial_record *r, struct span report)
{
    struct span rest = trial_record_part(r, TRIAL_MACHINES);

    for (struct span chosen; trial_next_machine(&rest, &chosen);)
        if (span_eq(chosen, report))
            return true;
    return false;
}

uint64_t trial_record_bytes(const struct span part[TRIAL_PARTS])
{
    uint64_t bytes = RECORD_BYTES;

    for (unsigned i = 0; i < TRIAL_PARTS; i++)
        bytes += part[i].len;
    return bytes;
}

void trial_table_fini(struct trial_table *t)
{
    while (t->n > 0)
        trial_table_remove(t, &t->records[t->n - 1]);
    mem_free(t->records);
    *t = (struct trial_table){0};
}

void trial_table_share(struct trial_table *t, const struct trial_record *r)
{
    CP_ASSERT(t->n < LIMIT_TRIALS && (t->n == 0 || t->records[t->n - 1].id < r->id));
    t->records = mem_realloc(t->records, (t->n + 1) * sizeof(*t->records));
    t->records[t->n++] = *r;
    t->bytes += RECORD_BYTES;
    for (unsigned i = 0; i < TRIAL_PARTS; i++)
        t->bytes += blob_ref(r->part[i])->len;
}

void trial_table_add(struct trial_table *t, struct trial_record r,
                     const struct span part[TRIAL_PARTS])
{
    for (unsigned i = 0; i < TRIAL_PARTS; i++)
        r.part[i] = blob_copy(part[i]);
    trial_table_share(t, &r);
    for (unsigned i = 0; i < TRIAL_PARTS; i++)
        blob_unref(r.part[i]);
}

struct trial_record *trial_table_find(const struct trial_table *t, uint64_t id)
{
    for (unsigned i = 0; i < t->n; i++)
        if (t->records[i].id == id)
            return &t->records[i];
    return NULL;
}

void trial_table_set_machines(struct trial_table *t, struct trial_record *r, struct span machines)
{
    t->bytes = t->bytes - r->part[TRIAL_MACHINES]->len + machines.len;
    blob_unref(r->part[TRIAL_MACHINES]);
    r->part[TRIAL_MACHINES] = blob_copy(machines);
}

void trial_table_remove(struct trial_table *t, struct trial_record *r)
{
    t->bytes -= RECORD_BYTES;
    for (unsigned i = 0; i < TRIAL_PARTS; i++) {
        t->bytes -= r->part[i]->len;
        blob_unref(r->part[i]);
    }
    t->n--;
    memmove(r, r + 1, (size_t)(t->records + t->n - r) * sizeof(*r));
}

bool trial_table_has_machine(const struct trial_table *t, struct span report)
{
    for (unsigned i = 0; i < t->n; i++)
        if (trial_record_has_machine(&t->records[i], report))
            return true;
    return false;
}
