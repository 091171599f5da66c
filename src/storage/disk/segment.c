#include "storage/disk/segment.h"

#include "base/hash.h"
#include "base/hex.h"
#include "base/mem.h"
#include "storage/disk/pace.h"
#include "storage/disk/segment_note.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <stdio.h>

#define FIRST_BYTES (UINT64_C(1) << 20)

char *segment_path(const char *dir, uint64_t sequence, uint64_t first_index)
{
    return file_name_path(dir, (struct file_name){sequence, first_index}, SEGMENT_SUFFIX);
}

char *segment_temporary_path(const char *dir, uint64_t sequence)
{
    return mem_printf("%s/%016" PRIx64 ".tmp", dir, sequence);
}

bool segment_is_temporary(const char *name)
{
    uint64_t sequence;
    return strlen(name) == 20 && hex_fixed(name, 16, &sequence) && strcmp(name + 16, ".tmp") == 0;
}

uint64_t segment_bytes(uint64_t full, uint64_t sequence)
{
    CP_ASSERT(sequence > 0);
    uint64_t bytes = FIRST_BYTES;
    while (--sequence > 0 && bytes < full)
        bytes *= 2;
    return bytes < full ? bytes : full;
}

static bool is_due(const struct segment_haste *haste, uint64_t size, uint64_t bytes)
{
    return haste == NULL ||
           size * SEGMENT_DUE_ALL < atomic_load_explicit(&haste->due, memory_order_relaxed) * bytes;
}

/* Gives the empty file BYTES of zeros. */
static int lay_out(const struct diskio *io, int fd, uint64_t bytes,
                   const struct segment_haste *haste)
{
    struct pace pace;
    int rv = 0;
    pace_begin(&pace);
    for (uint64_t size = 0, synced = 0; rv == 0 && synced < bytes;) {
        uint64_t from = size;
        if (haste != NULL && atomic_load_explicit(&haste->stop, memory_order_relaxed))
            return -ECANCELED;
        pace_step(&pace);
        size = bytes - size > PACE_STEP_BYTES ? size + PACE_STEP_BYTES : bytes;
        rv = io->allocate(io->ctx, fd, size);
        if (rv == 0)
            rv = io->push(io->ctx, fd, from, size - from);
        if (rv == 0 && (size == bytes || size - synced >= PACE_SYNC_BYTES)) {
            rv = io->datasync(io->ctx, fd);
            synced = size;
        }
        if (rv == 0 && !is_due(haste, size, bytes))
            pace_rest(&pace);
    }
    return rv;
}

int segment_make(const struct diskio *io, const char *dir, uint64_t sequence, uint64_t bytes,
                 const struct segment_haste *haste)
{
    char *path = segment_temporary_path(dir, sequence);
    int fd = io->open(io->ctx, path, O_RDWR | O_CREAT | O_TRUNC, 0600);
    int rv = fd < 0 ? fd : lay_out(io, fd, bytes, haste);
    if (rv < 0 && fd >= 0) {
        io->close(io->ctx, fd);
        io->unlink(io->ctx, path);
    }
    mem_free(path);
    return rv < 0 ? rv : fd;
}

void segment_begin(struct segment *s, struct segment_head *head)
{
    uint8_t bytes[SEGMENT_HEAD_BYTES];
    head->salt = (uint32_t)rand_u64();
    head->sequence = s->sequence;
    head->bytes = s->bytes;
    segment_head_encode(bytes, head);
    s->salt = head->salt;
    s->checksum_before = head->prev;
    s->prev = head->check;
    s->at = SEGMENT_HEAD_BYTES;
    s->owed_at = 0;
    buf_add(&s->owed, bytes, sizeof(bytes));
}

int segment_write(const struct diskio *io, const struct segment *s, const void *bytes, size_t n)
{
    int rv = 0;
    if (s->owed.len > 0)
        rv = io->pwrite(io->ctx, s->fd, s->owed.ptr, s->owed.len, s->owed_at);
    return rv == 0 && n > 0 ? io->pwrite(io->ctx, s->fd, bytes, n, s->at - n) : rv;
}

int segment_sync(const struct diskio *io, struct segment *s)
{
    int rv = io->datasync(io->ctx, s->fd);
    if (rv == 0 && s->owed.len > 0)
        buf_fini(&s->owed);
    return rv;
}

int segment_publish(const struct diskio *io, const char *dir, struct segment *s,
                    uint64_t first_index)
{
    char *path = segment_path(dir, s->sequence, first_index);
    int rv = io->rename(io->ctx, s->path, path);
    if (rv == 0 && (rv = io->sync_dir(io->ctx, dir)) < 0)
        (void)io->rename(io->ctx, path, s->path); /* so that the next try finds it */
    if (rv == 0) {
        char *temporary = s->path;
        s->path = path;
        path = temporary;
        s->temporary = false;
        segment_note_make(io, dir, s->sequence, s->checksum_before);
    }
    mem_free(path);
    return rv;
}

int segment_make_first(const struct diskio *io, const char *dir, struct segment *s,
                       struct segment_head *head, struct err *e)
{
    s->sequence = 1;
    s->temporary = true;
    s->path = segment_temporary_path(dir, s->sequence);
    s->fd = segment_make(io, dir, s->sequence, s->bytes, NULL);
    if (s->fd < 0)
        return err_sys(e, -s->fd, "make %s", s->path);
    segment_begin(s, head);
    int rv = segment_write(io, s, NULL, 0);
    if (rv == 0)
        rv = segment_sync(io, s);
    if (rv == 0)
        rv = segment_publish(io, dir, s, 1);
    return rv < 0 ? err_sys(e, -rv, "write %s", s->path) : 0;
}

void segment_fini(struct segment *s)
{
    mem_free(s->path);
    buf_fini(&s->owed);
}
