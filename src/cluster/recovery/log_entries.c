#include "cluster/recovery/log_entries.h"

#include "base/mem.h"
#include "data/codec/command.h"
#include "storage/disk/advice.h"

void log_entries_cut(struct log_entries *r, size_t keep)
{
    while (r->n > keep)
        blob_unref(r->entries[--r->n].payload);
}

void log_entries_push(struct log_entries *r, struct log_entry entry)
{
    r->entries = mem_grow(r->entries, r->n, sizeof(entry));
    r->entries[r->n++] = entry;
}

static void keep_entry(struct log_entries *r, const struct wal_record *rec)
{
    log_entries_cut(r, (size_t)(rec->entry.index - r->end.base_index - 1));
    log_entries_push(r, (struct log_entry){.term = rec->entry.term,
                                           .type = (enum entry_type)rec->entry.kind,
                                           .payload = blob_copy(rec->entry.payload)});
}

/* Refuses what this program does not know, before anything is applied. */
static int look(const struct wal_record *rec, struct err *err)
{
    struct command c;
    int rv = 0;
    if (rec->entry.kind == ENTRY_COMMAND)
        rv = command_decode(rec->entry.payload, &c, err);
    else if (rec->entry.kind != ENTRY_CHANGE && rec->entry.kind != ENTRY_BARRIER)
        rv = err_set(err, ERR_VERSION, "of kind %u: written by a later version", rec->entry.kind);
    if (rv != 0) {
        err_add(err, rv == ERR_VERSION ? "; start a version of copse that knows it"
                                       : "; " DISK_DAMAGE_ADVICE);
        return err_wrap(err, "entry %llu", (unsigned long long)rec->entry.index);
    }
    return 0;
}

int log_entries_add(struct log_entries *r, const struct wal_record *rec, struct err *err)
{
    int rv = log_after_snapshot_record(&r->end, rec, err);
    if (rv != 0) {
        err_add(err, "; " DISK_DAMAGE_ADVICE);
        return rv;
    }
    bool kept = rec->type == WAL_ENTRY && rec->entry.index > r->end.base_index;
    if (kept)
        keep_entry(r, rec);
    else if (rec->type == WAL_ENTRY || rec->type == WAL_MARK)
        log_entries_cut(r, 0);
    CP_ASSERT(r->n == r->end.entries);
    return kept ? look(rec, err) : 0;
}

void log_entries_read_time(struct log_entries *r)
{
    for (size_t i = 0; i < r->n; i++) {
        const struct log_entry *entry = &r->entries[i];
        if (entry->type != ENTRY_COMMAND)
            continue;
        int64_t stamp_ns = command_stamp_of(entry->payload);
        if (stamp_ns > r->last_stamp_ns)
            r->last_stamp_ns = stamp_ns;
        if (command_kind(entry->payload) == COMMAND_CLOCK) {
            struct command c;
            int rv = command_decode(blob_span(entry->payload), &c, NULL);
            CP_ASSERT(rv == 0); /* log_entries_add has read it */
            r->wall_offset_ns = c.wall_offset_ns;
        }
    }
}

void log_entries_fini(struct log_entries *r)
{
    log_entries_cut(r, 0);
    mem_free(r->entries);
    *r = (struct log_entries){.n = 0};
}
