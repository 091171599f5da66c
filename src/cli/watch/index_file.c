/* index_file: see index_file.h. */
#include "base/file.h"
#include "base/num.h"
#include "cli/watch/index_file.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#define FILE_MAX 64

static bool parse(struct span text, uint64_t *index, struct buf *cluster_id)
{
    const char *blank = text.len > 0 ? memchr(text.ptr, ' ', text.len) : NULL;

    if (blank == NULL || text.ptr[text.len - 1] != '\n')
        return false;

    size_t digits = (size_t)(blank - text.ptr);

    buf_add(cluster_id, blank + 1, text.len - digits - 2);
    return num_u64(span_make(text.ptr, digits), index) && *index > 0 && cluster_id->len > 0;
}

bool index_file_read(const char *path, uint64_t *index, struct buf *cluster_id)
{
    struct buf text = {0};
    int rc = file_read(path, FILE_MAX, &text);
    bool good = rc == -ENOENT || (rc == 0 && parse(buf_as_span(&text), index, cluster_id));

    if (rc == -ENOENT)
        *index = 0;
    else if (rc != 0 && rc != -EFBIG)
        fprintf(stderr, "%s: %s\n", path, strerror(-rc));
    else if (!good)
        fprintf(stderr,
                "%s is no index file of exec-watch: name another file, or remove it to begin with "
                "the present state\n",
                path);
    buf_fini(&text);
    return good;
}

static int write_all(int fd, struct span text)
{
    while (text.len > 0) {
        ssize_t n = write(fd, text.ptr, text.len);

        if (n < 0 && errno != EINTR)
            return errno;
        if (n > 0)
            text = span_from(text, (size_t)n);
    }
    return fsync(fd) == 0 ? 0 : errno;
}

static int write_new(const char *path, struct span text)
{
    int fd = open(path, O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, 0666);

    if (fd < 0)
        return errno;

    int errnum = write_all(fd, text);

    if (close(fd) != 0 && errnum == 0)
        errnum = errno;
    return errnum;
}

bool index_file_write(const char *path, uint64_t index, struct span cluster_id)
{
    struct buf text = {0}, new_path = {0};

    buf_printf(&text, "%llu ", (unsigned long long)index);
    buf_span(&text, cluster_id);
    buf_char(&text, '\n');
    buf_printf(&new_path, "%s.new", path);

    int errnum = write_new(buf_cstr(&new_path), buf_as_span(&text));

    if (errnum == 0 && rename(buf_cstr(&new_path), path) != 0)
        errnum = errno;
    if (errnum != 0)
        fprintf(stderr, "%s: %s\n", path, strerror(errnum));
    buf_fini(&text);
    buf_fini(&new_path);
    return errnum == 0;
}
