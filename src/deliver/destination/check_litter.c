/* The files that failing checks leave: see check_litter.h. */
#include "deliver/destination/check_litter.h"

#include "deliver/destination/copies.h"

#define REJECTED  "rejected"
#define WAS_EMPTY "was-empty"

struct record {
    uint64_t hash; /* of the content */
    uint64_t count;
};

/* An earlier release wrote only the hash, once the limit was exceeded. */
static int read_record(const struct destination *d, struct record *out, struct err *e)
{
    SCOPED(buf) bytes = {0};
    int rc = state_file_read_or_empty(destination_state(d), REJECTED, &bytes, e);
    struct reader r = {.rest = buf_as_span(&bytes)};

    *out = (struct record){0};
    if (bytes.len == 0)
        return rc;
    out->hash = state_file_take_number(&r, UINT64_MAX);
    out->count = r.rest.len > 0 ? state_file_take_number(&r, UINT32_MAX) : CHECK_LITTER_MAX + 1;
    return 0;
}

size_t check_litter_count(const struct destination *d)
{
    size_t count = copies_count_moved(destination_state(d));
    struct file_walk w;

    file_walk_begin(&w, d->parent, d->name.ptr);
    while (file_walk_next(&w)) {
        if (w.depth == 0 || ledger_get(&d->ledger, buf_as_span(&w.path)).owner != OWNER_OTHERS)
            continue;
        if (ignored_has(&d->ignored, w.path.ptr))
            w.descends = false;
        else
            count++;
    }
    (void)!file_walk_end(&w, 0, NULL);
    return count;
}

int check_litter_note(const struct destination *d, const struct tree_node *content,
                      size_t count_before, struct err *e)
{
    size_t count = check_litter_count(d);

    if (count <= count_before)
        return 0;

    struct record before;
    const uint64_t hash = content_hash(content);
    SCOPED(buf) bytes = {0};

    if (read_record(d, &before, e) != 0)
        return e->code;
    state_file_add_number(&bytes, hash);
    state_file_add_number(&bytes, count - count_before + (hash == before.hash ? before.count : 0));
    if (destination_is_first(d) && !d->settings->adopts && !d->settings->is_shared &&
        state_file_update(destination_state(d), WAS_EMPTY, SPAN("yes"), e) != 0)
        return e->code;
    return state_file_write(destination_state(d), REJECTED, buf_as_span(&bytes), e);
}

int check_litter_check(const struct destination *d, const struct tree_node *content, struct err *e)
{
    struct record record;

    if (read_record(d, &record, e) != 0)
        return e->code;
    if (record.count <= CHECK_LITTER_MAX || record.hash != content_hash(content))
        return 0;
    return err_set(e, ERR_USAGE,
                   "the check has failed on this content, and has left more than %d files. Push a "
                   "fix, or to retry, remove %s/" REJECTED,
                   CHECK_LITTER_MAX, d->work_path.ptr);
}

bool check_litter_is_all_there_is(const struct destination *d)
{
    SCOPED(buf) bytes = {0};

    return !d->settings->is_shared && d->work >= 0 &&
           state_file_read(destination_state(d), WAS_EMPTY, &bytes, NULL) == 0;
}
