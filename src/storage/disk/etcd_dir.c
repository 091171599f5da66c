#include "storage/disk/etcd_dir.h"

#include "base/buf.h"
#include "base/log.h"
#include "base/mem.h"
#include "base/span.h"
#include "storage/disk/diskio.h"

#include <fcntl.h>
#include <string.h>
#include <unistd.h>

/* Keeps the first name by order, which is the oldest log file. */
static int on_log_file(void *arg, const char *name)
{
    char **first = arg;
    size_t n = strlen(name);
    if (n < 4 || strcmp(name + n - 4, ".wal") != 0 || (*first != NULL && strcmp(name, *first) >= 0))
        return 0;
    mem_free(*first);
    *first = mem_strdup(name);
    return 0;
}

/* The store of v3, which 3.x always has, or a snapshot of v2. */
static int on_snapshot(void *arg, const char *name)
{
    size_t n = strlen(name);
    *(bool *)arg |= strcmp(name, "db") == 0 || (n > 5 && strcmp(name + n - 5, ".snap") == 0);
    return 0;
}

static bool has_bytes(const char *path, off_t at, struct span bytes)
{
    char head[8];
    CP_ASSERT(bytes.len <= sizeof(head));
    int fd = open(path, O_RDONLY | O_CLOEXEC);
    if (fd < 0)
        return false;
    bool has = pread(fd, head, bytes.len, at) == (ssize_t)bytes.len &&
               memcmp(head, bytes.ptr, bytes.len) == 0;
    close(fd);
    return has;
}

bool etcd_dir_is(const char *path, const char *wal)
{
    struct buf name = {0};
    char *first = NULL;
    bool is = false, is_copse = false;
    buf_printf(&name, "%s%s", wal != NULL ? wal : path, wal != NULL ? "" : "/member/wal");
    (void)diskio_system.list(NULL, buf_cstr(&name), on_log_file, &first);
    if (first != NULL) {
        buf_printf(&name, "/%s", first);
        /* behind the length of a record, a checksum record: field 1 is 4, then comes field 2 */
        is = has_bytes(buf_cstr(&name), 8, SPAN("\x08\x04\x10"));
        is_copse = has_bytes(buf_cstr(&name), 0, SPAN("copsewal"));
    }
    if (!is && !is_copse) { /* the log is elsewhere, or its beginning is damaged */
        buf_clear(&name);
        buf_printf(&name, "%s/member/snap", path);
        (void)diskio_system.list(NULL, buf_cstr(&name), on_snapshot, &is);
    }
    mem_free(first);
    buf_fini(&name);
    return is;
}

int etcd_dir_refuse(const char *path, struct err *e)
{
    if (!etcd_dir_is(path, NULL))
        return 0;
    return err_set(e, ERR_FOREIGN, "%s belongs to etcd; run copse restore %s --data-dir NEW", path,
                   path);
}

void etcd_dir_warn_beside(const char *data_dir, const char *name)
{
    size_t n = strlen(data_dir);
    while (n > 1 && data_dir[n - 1] == '/')
        n--;
    while (n > 0 && data_dir[n - 1] != '/')
        n--;
    struct buf beside = {0}, advice = {0};
    buf_span(&beside, span_make(data_dir, n));
    buf_printf(&beside, "%s.etcd", name);
    buf_printf(&advice, "run copse restore %s --data-dir NEW", buf_cstr(&beside));
    if (etcd_dir_is(buf_cstr(&beside), NULL))
        log_warn("datadir.etcd_beside", LOG_S("etcd", buf_cstr(&beside)),
                 LOG_S("effect", "its data is not taken over; this member begins empty"),
                 LOG_S("do", buf_cstr(&advice)));
    buf_fini(&beside);
    buf_fini(&advice);
}
