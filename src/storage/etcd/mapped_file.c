#include "storage/etcd/mapped_file.h"

#include "storage/disk/diskio.h"

#include <errno.h>
#include <fcntl.h>
#include <stdint.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <unistd.h>

static int map(struct mapped_file *f, int fd)
{
    struct stat st;
    uint64_t used;
    if (fstat(fd, &st) < 0)
        return -errno;
    int rv = diskio_find_end(&diskio_system, fd, 0, &used);
    if (rv < 0 || st.st_size == 0)
        return rv;
    void *at = mmap(NULL, (size_t)st.st_size, PROT_READ, MAP_PRIVATE, fd, 0);
    if (at == MAP_FAILED)
        return -errno;
    f->bytes = span_make(at, (size_t)st.st_size);
    f->used = used < f->bytes.len ? used : f->bytes.len; /* it may be growing */
    return 0;
}

int mapped_file_open(struct mapped_file *f, const char *path, struct err *e)
{
    *f = (struct mapped_file){.bytes = {"", 0}};
    int fd = open(path, O_RDONLY | O_CLOEXEC);
    if (fd < 0) {
        int rv = err_sys(e, errno, "open %s", path);
        if (rv == -EACCES)
            err_add(e, "; run this as root or as etcd's user");
        return rv;
    }
    int rv = map(f, fd);
    close(fd);
    return rv < 0 ? err_sys(e, -rv, "read %s", path) : 0;
}

void mapped_file_passed(const struct mapped_file *f, const char *at)
{
    size_t page = (size_t)sysconf(_SC_PAGESIZE), n = (size_t)(at - f->bytes.ptr) / page * page;
    if (n > 0)
        (void)madvise((void *)(uintptr_t)f->bytes.ptr, n, MADV_DONTNEED);
}

void mapped_file_close(struct mapped_file *f)
{
    if (f->bytes.len > 0)
        munmap((void *)(uintptr_t)f->bytes.ptr, f->bytes.len);
    *f = (struct mapped_file){.bytes = {"", 0}};
}
