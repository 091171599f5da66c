/* The list of what pull has written: see written_names.h. */
#include "cli/pull/written_names.h"

#include "base/durable_file.h"
#include "base/file.h"

#include <errno.h>
#include <fcntl.h>
#include <jansson.h>
#include <unistd.h>

#define LIST "names"

/* The file has no limit, because only we can write it. */
static int read_list(int work, struct buf *list, struct err *e)
{
    int fd = openat(work, LIST, O_RDONLY | O_CLOEXEC);
    int rc = fd < 0 ? -errno : file_read_fd(fd, SIZE_MAX, list);

    if (fd >= 0)
        close(fd);
    (void)buf_cstr(list);
    return rc == 0 || rc == -ENOENT ? 0 : err_sys(e, -rc, "read the list of written files");
}

int written_names_check(int work, struct span paths, struct err *e)
{
    json_t *known = json_object(); /* as a set */
    struct buf list = {0};
    int rc = read_list(work, &list, e);

    for (size_t at = 0; rc == 0 && at < list.len; at += strlen(list.ptr + at) + 1) {
        if (json_object_set_new_nocheck(known, list.ptr + at, json_true()) != 0)
            rc = err_sys(e, ENOMEM, "read the list of written files");
    }
    for (size_t at = 0; rc == 0 && at < paths.len; at += strlen(paths.ptr + at) + 1) {
        if (json_object_get(known, paths.ptr + at) == NULL)
            rc = content_refuse(
                span_of(paths.ptr + at),
                "was not written by pull; move it away, or choose another directory", e);
    }
    json_decref(known);
    buf_fini(&list);
    return rc;
}

int written_names_store(int work, const struct content *content, struct span old_paths,
                        struct err *e)
{
    struct buf before = {0}, list = {0};
    int rc = read_list(work, &before, e);

    for (size_t i = 1; i < content->count; i++) {
        buf_span(&list, content_path(content, &content[i]));
        buf_char(&list, '\0');
    }
    for (size_t at = 0; at < old_paths.len; at += strlen(old_paths.ptr + at) + 1) {
        struct span path = span_of(old_paths.ptr + at);

        if (content_find(content, path) == NULL)
            buf_add(&list, path.ptr, path.len + 1);
    }
    if (rc == 0 && !span_eq(buf_as_span(&before), buf_as_span(&list)) &&
        durable_file_replace(work, LIST, buf_as_span(&list), 0600, e) != 0)
        rc = err_wrap(e, "keep the list of written files");
    buf_fini(&before);
    buf_fini(&list);
    return rc;
}
