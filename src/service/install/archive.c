#include "service/install/archive.h"

#include "base/file.h"

#include <errno.h>
#include <stdint.h>
#include <stdlib.h>
#include <unistd.h>

#define BLOCK_BYTES ((size_t)512)
#define END_BYTES   (2 * BLOCK_BYTES) /* of zeros */

/* The start of the block before each file. */
struct tar_header {
    char name[100], mode[8], uid[8], gid[8], size[12], time[12], checksum[8];
    char type, target[100], magic[5];
};

static bool is_all_zeros(struct span bytes)
{
    for (size_t i = 0; i < bytes.len; i++)
        if (bytes.ptr[i] != '\0')
            return false;
    return true;
}

static bool starts_with_header(struct span bytes)
{
    return bytes.len >= sizeof(struct tar_header) &&
           span_starts(span_from(bytes, offsetof(struct tar_header, magic)), SPAN("ustar"));
}

/* A file, a second name of a file, a directory, or attributes and long names for what follows. */
static bool is_allowed(char type)
{
    return type == '\0' || strchr("015xgLK", type) != NULL;
}

/* The header, and the content in whole blocks. */
static uint64_t entry_bytes(const struct tar_header *header)
{
    char octal[sizeof(header->size) + 1] = "";

    memcpy(octal, header->size, sizeof(header->size));

    uint64_t size = (uint64_t)llabs(strtoll(octal, NULL, 8));

    return BLOCK_BYTES + (size + BLOCK_BYTES - 1) / BLOCK_BYTES * BLOCK_BYTES;
}

int archive_check(struct span bytes, struct err *e)
{
    if (is_all_zeros(bytes))
        return err_set(e, ERR_MALFORMED, "the input is empty");
    if (!starts_with_header(bytes))
        return err_set(e, ERR_MALFORMED, "the input is not an uncompressed tar archive");
    while (starts_with_header(bytes)) {
        struct tar_header header;

        memcpy(&header, bytes.ptr, sizeof(header));
        if (!is_allowed(header.type))
            return err_set(e, ERR_MALFORMED, "%.*s in the input is %s", (int)sizeof(header.name),
                           header.name,
                           header.type == '2' ? "a symbolic link" : "not a plain file");
        if (entry_bytes(&header) > bytes.len)
            break;
        bytes = span_from(bytes, (size_t)entry_bytes(&header));
    }
    if (bytes.len < END_BYTES || !is_all_zeros(bytes))
        return err_set(e, ERR_MALFORMED, "the input is cut off or damaged");
    return 0;
}

int archive_explain_read(int rv, struct err *e)
{
    if (rv == -EFBIG)
        return err_set(e, rv, "the input is larger than %zu MiB", ARCHIVE_MAX_BYTES >> 20);
    return err_sys(e, -rv, "read the input");
}

int archive_read_input(struct buf *out, struct err *e)
{
    if (isatty(STDIN_FILENO))
        return err_set(e, ERR_USAGE, "the input is a terminal");

    int rv = file_read_fd(STDIN_FILENO, ARCHIVE_MAX_BYTES, out);

    return rv == 0 ? archive_check(buf_as_span(out), e) : archive_explain_read(rv, e);
}
