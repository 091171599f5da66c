#include "storage/etcd/log_files.h"

#include "base/crc32c.h"
#include "base/mem.h"
#include "base/reader.h"
#include "storage/disk/file_names.h"
#include "storage/etcd/protobuf.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <sys/file.h>
#include <unistd.h>

#define WHAT_TO_DO "Use another member's directory; if there is none, add --salvage"

#define HEAD_BYTES 8

enum record_type {
    RECORD_METADATA = 1,
    RECORD_ENTRY = 2,
    RECORD_CHECKSUM = 4, /* first in each file */
};

struct record {
    uint64_t type;
    uint32_t crc;
    struct span data;
    size_t end; /* where the next one begins */
};

/* ---- records ---- */

/* False: no record is at AT. Its checksum is for the caller. */
static bool read_record(struct span file, size_t at, struct record *out)
{
    if (file.len < HEAD_BYTES || at > file.len - HEAD_BYTES)
        return false;
    struct reader r = {.rest = span_from(file, at)};
    uint64_t head = reader_uint(&r, HEAD_BYTES), len = head & ((UINT64_C(1) << 56) - 1);
    size_t begin = at + HEAD_BYTES, padding = head >> 63 != 0 ? head >> 56 & 7 : 0;
    struct protobuf m;
    if (len == 0 || len > LIMIT_ENTRY_BYTES || len > file.len - begin ||
        !protobuf_read(span_make(file.ptr + begin, (size_t)len), &m))
        return false;
    *out = (struct record){m.number[1], (uint32_t)m.number[2], m.bytes[3],
                           begin + (size_t)len + padding};
    return out->end <= file.len;
}

static bool follows(const struct record *r, uint32_t crc_before)
{
    return crc32c(crc_before, r->data.ptr, r->data.len) == r->crc;
}

/* Whether two records that belong together begin behind AT. Those of 2.x are not aligned. */
static bool has_more_records(const struct mapped_file *f, size_t at)
{
    struct record first, second;
    struct span file = f->bytes;
    for (const char *found, *end = file.ptr + f->used; at + HEAD_BYTES + 2 < f->used;
         at = (size_t)(found - file.ptr) - HEAD_BYTES + 1) {
        const char *from = file.ptr + at + HEAD_BYTES;
        found = memchr(from, 0x08, (size_t)(end - from));
        if (found == NULL || end - found < 3)
            return false;
        if (found[1] >= 1 && found[1] <= 5 && found[2] == 0x10 &&
            read_record(file, (size_t)(found - file.ptr) - HEAD_BYTES, &first) &&
            read_record(file, first.end, &second) && follows(&second, first.crc))
            return true;
    }
    return false;
}

/* ---- entries ---- */

static uint64_t last_index(const struct log_files *log)
{
    return log->base + log->n;
}

/* An entry replaces the one of its index and all after it. */
static int take_entry(struct log_files *log, struct span data, struct err *e)
{
    struct protobuf m;
    if (!protobuf_read(data, &m))
        return err_set(e, ERR_CORRUPT, "an entry after %" PRIu64 " cannot be read",
                       last_index(log));
    uint64_t index = m.number[3];
    if (index <= log->base) {
        log->n = 0;
        return 0;
    }
    if (index > last_index(log) + 1)
        return err_set(e, ERR_CORRUPT, "entry %" PRIu64 " is missing", last_index(log) + 1);
    log->n = (size_t)(index - log->base - 1);
    log->entries = mem_grow(log->entries, log->n, sizeof(*log->entries));
    log->entries[log->n++] = data;
    return 0;
}

static int take_record(struct log_files *log, const struct record *r, struct err *e)
{
    struct protobuf m;
    log->crc = r->crc;
    log->begun = true;
    if (r->type == RECORD_METADATA && protobuf_read(r->data, &m)) {
        log->member_id = m.number[1];
        log->cluster_id = m.number[2];
    }
    return r->type == RECORD_ENTRY ? take_entry(log, r->data, e) : 0;
}

/* ---- files ---- */

int log_files_take(struct log_files *log, const struct mapped_file *file, const char *path,
                   bool is_last, const struct etcd_conf *conf, struct err *e)
{
    struct record r;
    size_t at = 0;
    int rv = 0;
    while (rv == 0 && read_record(file->bytes, at, &r) &&
           (follows(&r, log->crc) || (!log->begun && r.type == RECORD_CHECKSUM))) {
        rv = take_record(log, &r, e);
        at = r.end;
    }
    if (rv != 0 || at >= file->used)
        return rv;
    if (!is_last || has_more_records(file, at))
        return err_set(e, ERR_CORRUPT, "damaged at offset %zu", at);
    etcd_note(conf, "%s: the last write, at offset %zu, is incomplete and was ignored", path, at);
    etcd_note(conf, "unless etcd is running or has crashed, that is damage, and the write may have "
                    "been acknowledged");
    return 0;
}

/* With --salvage the log ends here. */
static int on_damage(const struct log_files *log, const char *path, const struct etcd_conf *conf,
                     struct err *e)
{
    char *text = mem_printf("%s: %s; entries up to %" PRIu64 " are readable", path, e->text,
                            last_index(log));
    int rv = conf->salvage ? 0 : err_set(e, ERR_CORRUPT, "%s. " WHAT_TO_DO, text);
    if (conf->salvage)
        etcd_note(conf, "%s. All later writes are lost", text);
    mem_free(text);
    return rv;
}

/* etcd holds a lock on the newest file: 2.x one of flock, 3.x one of its open file description. */
static bool is_locked(const char *path)
{
    struct flock lock = {.l_type = F_RDLCK, .l_whence = SEEK_SET};
    int fd = open(path, O_RDONLY | O_CLOEXEC);
    if (fd < 0)
        return false;
    bool locked = flock(fd, LOCK_SH | LOCK_NB) < 0 ||
                  (fcntl(fd, F_OFD_GETLK, &lock) == 0 && lock.l_type != F_UNLCK);
    close(fd);
    return locked;
}

/* From the last file on whose first entry the snapshot has. */
static size_t first_needed(const struct file_names *names, uint64_t base)
{
    size_t i = 0;
    while (i + 1 < names->n && names->v[i + 1].second <= base)
        i++;
    return i;
}

int log_files_read(struct log_files *log, const char *dir, uint64_t base,
                   const struct etcd_conf *conf, struct err *e)
{
    struct file_names names;
    int rv = file_names_read(&names, &diskio_system, dir, ".wal");
    if (rv != 0)
        err_sys(e, -rv, "open %s", dir);
    if (rv == -ENOENT)
        err_add(e, "; if the log is elsewhere, add --wal-dir");
    *log = (struct log_files){.base = base};
    log->files = mem_zalloc((names.n + 1) * sizeof(*log->files));
    if (rv == 0 && names.n == 0) {
        err_set(e, ERR_CORRUPT, "there is no log");
        rv = on_damage(log, dir, conf, e);
    }
    bool damaged = false;
    for (size_t i = first_needed(&names, base); rv == 0 && !damaged && i < names.n; i++) {
        struct mapped_file *file = &log->files[log->n_files++];
        char *path = file_name_path(dir, names.v[i], ".wal");
        rv = mapped_file_open(file, path, e);
        if (rv == 0)
            rv = log_files_take(log, file, path, i + 1 == names.n, conf, e);
        log->in_use = i + 1 == names.n && is_locked(path);
        damaged = rv == ERR_CORRUPT;
        if (damaged)
            rv = on_damage(log, path, conf, e);
        mem_free(path);
    }
    mem_free(names.v);
    return rv;
}

void log_files_drop_outdated(struct log_files *log, uint64_t base_term)
{
    struct protobuf first;
    if (log->n > 0 && protobuf_read(log->entries[0], &first) && first.number[2] < base_term)
        log->n = 0;
}

void log_files_close(struct log_files *log)
{
    for (size_t i = 0; i < log->n_files; i++)
        mapped_file_close(&log->files[i]);
    mem_free(log->files);
    mem_free(log->entries);
    *log = (struct log_files){.n = 0};
}
