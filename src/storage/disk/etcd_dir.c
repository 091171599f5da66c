#include "storage/disk/etcd_dir.h"

#include "base/buf.h"
#include "base/log.h"
#include "base/mem.h"
#include "base/shell_word.h"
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

enum log_owner { LOG_UNKNOWN, LOG_OF_ETCD, LOG_OF_COPSE };

static enum log_owner find_log_owner(const char *wal)
{
    enum log_owner owner = LOG_UNKNOWN;
    char *first = NULL;
    (void)diskio_system.list(NULL, wal, on_log_file, &first);
    if (first == NULL)
        return owner;
    char *path = mem_printf("%s/%s", wal, first);
    /* behind the length of a record, a checksum record: field 1 is 4, then comes field 2 */
    if (has_bytes(path, 8, SPAN("\x08\x04\x10")))
        owner = LOG_OF_ETCD;
    else if (has_bytes(path, 0, SPAN("copsewal")))
        owner = LOG_OF_COPSE;
    mem_free(path);
    mem_free(first);
    return owner;
}

bool etcd_dir_is(const char *path, const char *wal)
{
    char *usual = mem_printf("%s/member/wal", path), *snap = mem_printf("%s/member/snap", path);
    enum log_owner owner = find_log_owner(wal != NULL ? wal : usual);
    bool is = owner == LOG_OF_ETCD;
    if (owner == LOG_UNKNOWN) /* the log is elsewhere, or its beginning is damaged */
        (void)diskio_system.list(NULL, snap, on_snapshot, &is);
    mem_free(usual);
    mem_free(snap);
    return is;
}

static void advise_restore(struct buf *advice, const char *path)
{
    buf_lit(advice, "run copse restore --as-member ");
    shell_word(advice, span_of(path));
    buf_lit(advice, " --data-dir NEW");
}

int etcd_dir_refuse(const char *path, struct err *e)
{
    if (!etcd_dir_is(path, NULL))
        return 0;
    struct buf advice = {0};
    advise_restore(&advice, path);
    int rv = err_set(e, ERR_FOREIGN, "%s belongs to etcd; %s", path, buf_cstr(&advice));
    buf_fini(&advice);
    return rv;
}

int etcd_dir_refuse_log(const char *wal, struct err *e)
{
    if (wal[0] == '\0' || find_log_owner(wal) != LOG_OF_ETCD)
        return 0;
    return err_set(e, ERR_USAGE,
                   "--wal-dir %s holds etcd's log. Leave it there, because restore --as-member and "
                   "the way back to etcd need it; remove the setting, or give copse an empty directory",
                   wal);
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
    advise_restore(&advice, buf_cstr(&beside));
    if (etcd_dir_is(buf_cstr(&beside), NULL))
        log_warn("datadir.etcd_beside", LOG_S("etcd", buf_cstr(&beside)),
                 LOG_S("effect", "its data is not taken over; this member begins empty"),
                 LOG_S("do", buf_cstr(&advice)));
    buf_fini(&beside);
    buf_fini(&advice);
}
