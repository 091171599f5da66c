#include "storage/disk/founding_id.h"

#include "base/buf.h"
#include "base/durable_file.h"
#include "base/log.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#define NAME      "restore-id"
#define ID_DIGITS 16

int founding_id_write(const char *member_dir, uint64_t id, struct err *e)
{
    struct buf path = {0}, text = {0};
    buf_printf(&path, "%s/" NAME, member_dir);
    buf_printf(&text, "%016" PRIx64 "\n", id);
    int rv = durable_file_replace(AT_FDCWD, buf_cstr(&path), buf_as_span(&text), 0600, e);
    buf_fini(&path);
    buf_fini(&text);
    return rv;
}

static bool parse(const char *text, ssize_t n, uint64_t *id)
{
    if (n != ID_DIGITS + 1 || strspn(text, "0123456789abcdef") != ID_DIGITS)
        return false;
    *id = strtoull(text, NULL, 16);
    return true;
}

uint64_t founding_id_read(const char *data_dir)
{
    struct buf path = {0};
    char text[ID_DIGITS + 2] = "";
    uint64_t id = 0;
    buf_printf(&path, "%s/member/" NAME, data_dir);
    int fd = open(buf_cstr(&path), O_RDONLY | O_CLOEXEC);
    int opened = errno;
    if (fd >= 0) {
        ssize_t n = read(fd, text, sizeof(text) - 1);
        close(fd);
        if (!parse(text, n, &id))
            log_warn("restore_id.unreadable", LOG_S("file", buf_cstr(&path)),
                     LOG_S("effect", "members with another past are not noticed"));
    } else if (opened != ENOENT) {
        log_warn("restore_id.unreadable", LOG_S("file", buf_cstr(&path)),
                 LOG_S("error", strerror(opened)));
    }
    buf_fini(&path);
    return id;
}

int founding_id_remove(const char *data_dir, struct err *e)
{
    struct buf path = {0};
    buf_printf(&path, "%s/member/" NAME, data_dir);
    int rv = unlink(buf_cstr(&path)) == 0 || errno == ENOENT
                 ? 0
                 : err_sys(e, errno, "remove %s", buf_cstr(&path));
    buf_fini(&path);
    return rv;
}
