#include "storage/disk/salvage.h"

#include "base/mem.h"
#include "base/num.h"
#include "storage/disk/segment.h"

#include <errno.h>
#include <fcntl.h>
#include <string.h>

#define BLOCK_BYTES    ((size_t)4096) /* a disk fails to read whole blocks */
#define FILE_BYTES_MAX ((uint64_t)1 << 31)
#define SALTS_MAX      64 /* that are compared in a segment with a damaged header */

/* A whole segment in memory. */
struct content {
    const char *path;
    uint8_t *bytes;
    size_t len;
};

/* Leaves zeros in place of the blocks that cannot be read, and reports the first of them. */
static void read_blocks(const struct salvage *s, int fd, struct content *c)
{
    bool has_failed = false;

    memset(c->bytes, 0, c->len);
    for (size_t at = 0; at < c->len; at += BLOCK_BYTES) {
        ssize_t n =
            s->io->pread(s->io->ctx, fd, c->bytes + at, num_min(BLOCK_BYTES, c->len - at), at);

        if (n < 0 && !has_failed) {
            struct err why;

            err_sys(&why, (int)-n, "read %s at offset %zu", c->path, at);
            s->skipped(s->ctx, &why);
        }
        has_failed = has_failed || n < 0;
    }
}

/* The caller frees `c->bytes`. */
static int read_content(const struct salvage *s, struct content *c, struct err *e)
{
    uint64_t size = 0;
    int fd = s->io->open(s->io->ctx, c->path, O_RDONLY, 0);

    if (fd < 0)
        return err_sys(e, -fd, "open %s", c->path);

    int rc = s->io->size(s->io->ctx, fd, &size);

    if (rc == 0 && size >= FILE_BYTES_MAX)
        rc = -EFBIG;
    c->len = (size_t)size;
    c->bytes = rc == 0 ? mem_try(c->len + 1) : NULL;
    if (c->bytes != NULL)
        read_blocks(s, fd, c);
    else
        rc = err_sys(e, rc != 0 ? -rc : ENOMEM, "read %s", c->path);
    (void)s->io->close(s->io->ctx, fd); /* nothing was written */
    return rc;
}

/* Every record fits exactly one salt, even a damaged record. So a salt counts once two records
 * agree on it, or one record and the damaged header, which has IN_HEADER. */
static uint32_t find_salt(const struct content *c, uint32_t in_header)
{
    uint32_t salts[SALTS_MAX] = {in_header};
    size_t count = 1;

    for (size_t at = SEGMENT_HEAD_BYTES; at < c->len && count < SALTS_MAX; at += 8) {
        if (!record_find_salt(c->bytes + at, c->len - at, at, &salts[count]))
            continue;
        for (size_t i = 0; i < count; i++) {
            if (salts[i] == salts[count])
                return salts[i];
        }
        count++;
    }
    return in_header;
}

static void report_gap(const struct salvage *s, const struct content *c, size_t from, size_t to)
{
    struct err why;

    if (from >= to)
        return;
    err_set(&why, ERR_CORRUPT, "%s: skipped %zu damaged bytes at offset %zu", c->path, to - from,
            from);
    s->skipped(s->ctx, &why);
}

/* GOOD_END is where the bytes end that have been read already. */
static int deliver_records(const struct salvage *s, const struct content *c, uint32_t salt,
                           size_t good_end, struct err *e)
{
    size_t at = num_max(good_end, (size_t)SEGMENT_HEAD_BYTES), end = c->len;

    while (at < c->len) {
        struct record_head head;
        struct wal_record record;

        if (!record_verify(c->bytes + at, c->len - at, at, salt, &head)) {
            at += 8;
            continue;
        }
        report_gap(s, c, good_end, at);
        record_decode(c->bytes + at, &record);

        struct wal_place place = {.file = c->path, .at = at, .bytes = record_bytes(head.size)};
        int rc = s->record(s->ctx, &place, &record, e);

        if (rc != 0)
            return rc;
        at = good_end = at + record_bytes(head.size);
    }
    while (end > good_end && c->bytes[end - 1] == 0)
        end--;
    report_gap(s, c, good_end, end);
    return 0;
}

/* IS_FIRST: no segment comes before this one, and nothing has been delivered yet. */
static int deliver_segment(const struct salvage *s, const struct content *c, bool is_first,
                           struct err *e)
{
    struct segment_head head = {0};
    enum segment_head_state state = segment_head_decode(c->bytes, c->len, &head);
    struct wal_record summary[SEGMENT_HEAD_RECORDS];
    size_t count = is_first && state == SEGMENT_GOOD ? segment_head_records(&head, summary) : 0;
    size_t good_end = state == SEGMENT_GOOD ? SEGMENT_HEAD_BYTES : 0;

    if (state == SEGMENT_NEWER) {
        struct err why;

        err_set(&why, ERR_VERSION, "%s: skipped, because its format is newer", c->path);
        s->skipped(s->ctx, &why);
        return 0;
    }
    for (size_t i = 0; i < count; i++) {
        int rc = s->record(s->ctx, &(struct wal_place){.file = c->path}, &summary[i], e);

        if (rc != 0)
            return rc;
    }
    if (s->after.file != NULL && strcmp(s->after.file, c->path) == 0)
        good_end = num_max(good_end, (size_t)(s->after.at + s->after.bytes));
    return deliver_records(s, c, state == SEGMENT_GOOD ? head.salt : find_salt(c, head.salt),
                           good_end, e);
}

int salvage_log(const struct salvage *s, struct err *e)
{
    struct file_names names;
    int rc = file_names_read(&names, s->io, s->dir, SEGMENT_SUFFIX);

    if (rc != 0)
        err_sys(e, -rc, "list %s", s->dir);
    for (size_t i = 0; rc == 0 && i < names.n; i++) {
        char *path = segment_path(s->dir, names.v[i].first, names.v[i].second);
        struct content c = {.path = path};
        struct err why;

        /* The names have a fixed width, so they sort as their numbers do. */
        if (s->after.file == NULL || strcmp(path, s->after.file) >= 0) {
            if (read_content(s, &c, &why) == 0)
                rc = deliver_segment(s, &c, i == 0 && s->after.file == NULL, e);
            else
                s->skipped(s->ctx, &why);
        }
        mem_free(c.bytes);
        mem_free(path);
    }
    mem_free(names.v);
    return rc;
}
