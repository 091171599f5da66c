#include "cli/admin/wrong_source.h"

#include "storage/etcd/mapped_file.h"

#include <fcntl.h>
#include <fnmatch.h>
#include <limits.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#define HEAD_BYTES 20  /* enough to tell the format of a file */
#define EDGE_BYTES 256 /* enough for the start of a backup's first line, or for its last line */

static bool read_head(const char *path, char head[static HEAD_BYTES])
{
    int fd = open(path, O_RDONLY | O_CLOEXEC | O_NONBLOCK);
    if (fd < 0)
        return false;
    bool whole = pread(fd, head, HEAD_BYTES, 0) == HEAD_BYTES;
    close(fd);
    return whole;
}

const char *wrong_source_packer(struct span start)
{
    static const struct {
        const char *program, *magic;
    } formats[] = {{"gzip", "\x1f\x8b"},        {"bzip2", "BZh"},
                   {"xz", "\xfd\x37zXZ"},       {"zstd", "\x28\xb5\x2f\xfd"},
                   {"lz4", "\x04\x22\x4d\x18"}, {"zip", "PK\x03\x04"}};
    for (size_t i = 0; i < CP_COUNT(formats); i++)
        if (span_starts(start, span_of(formats[i].magic)))
            return formats[i].program;
    return NULL;
}

int wrong_source_refuse_packed(const char *path, mode_t mode, struct err *e)
{
    char head[HEAD_BYTES];
    if (!S_ISREG(mode) && !S_ISDIR(mode))
        return err_set(e, ERR_FOREIGN, "%s is a pipe or a device; save the backup in a file first",
                       path);
    const char *program =
        read_head(path, head) ? wrong_source_packer(span_make(head, sizeof(head))) : NULL;
    if (program != NULL)
        return err_set(e, ERR_FOREIGN, "%s is compressed with %s; unpack it into a file first",
                       path, program);
    return 0;
}

static bool is_etcd_file(const char *path)
{
    char head[HEAD_BYTES];
    if (!read_head(path, head))
        return false;
    bool is_snapshot = head[0] == '\x08' && fnmatch("*.snap", path, 0) == 0;
    bool is_log = memcmp(head + 8, "\x08\x04\x10", 3) == 0;
    bool is_database = memcmp(head + 16, "\xed\xda\x0c\xed", 4) == 0;
    return is_snapshot || is_log || is_database;
}

static bool has_directory(const char *path, const char *name)
{
    struct stat st;
    int fd = open(path, O_PATH | O_CLOEXEC);
    if (fd < 0)
        return false;
    bool has = fstatat(fd, name, &st, 0) == 0 && S_ISDIR(st.st_mode);
    close(fd);
    return has;
}

/* Removes the last name from an absolute path if it matches `pattern`. */
static bool go_up(char *path, const char *pattern)
{
    char *slash = strrchr(path, '/');
    if (slash == NULL || fnmatch(pattern, slash + 1, 0) != 0)
        return false;
    *slash = '\0';
    return true;
}

int wrong_source_refuse_part(const char *path, struct err *e)
{
    char top[PATH_MAX];
    if (has_directory(path, "member") || realpath(path, top) == NULL)
        return 0;
    bool of_etcd = is_etcd_file(path) && go_up(top, "*");
    bool is_part = go_up(top, "snap") || go_up(top, "wal") || has_directory(top, "snap");
    if (is_part && go_up(top, "member"))
        return err_set(e, ERR_FOREIGN, "%s is only a part of a data directory; give %s instead",
                       path, top[0] != '\0' ? top : "/");
    if (of_etcd)
        return err_set(e, ERR_FOREIGN,
                       "%s is a single file of etcd, and lacks some or all v2 keys; give etcd's "
                       "data directory, which contains member/",
                       path);
    return 0;
}

/* Returns NULL if there is no sign of an edit. Values cannot mislead: JSON escapes line ends. */
static const char *find_edit(struct span text)
{
    size_t edge = text.len < EDGE_BYTES ? text.len : EDGE_BYTES;
    if (span_starts(text, SPAN("\xff\xfe{\0\"\0c\0o\0p\0s\0e\0")))
        return "it was converted to UTF-16";
    if (!span_contains(span_make(text.ptr, edge), SPAN("{\"copse\":\"snapshot\"")))
        return NULL;
    if (span_starts(text, SPAN("\xef\xbb\xbf")))
        return "it begins with a byte order mark";
    if (span_contains(text, SPAN("}\r\n")))
        return "its lines end with CRLF";
    if (text.ptr[0] == '\n' || span_contains(text, SPAN("}\n\n")))
        return "it has blank lines";
    if (span_contains(text, SPAN(" \n")) || span_contains(text, SPAN("\t\n")))
        return "it has spaces at the end of a line";
    if (text.ptr[text.len - 1] == '}' &&
        span_contains(span_from(text, text.len - edge), SPAN("\"crc32c\":")))
        return "its last line end is missing";
    return NULL;
}

void wrong_source_explain_edit(const char *path, struct err *e)
{
    struct mapped_file file;
    struct stat st;
    struct err unreadable;
    if (stat(path, &st) < 0 || !S_ISREG(st.st_mode) ||
        mapped_file_open(&file, path, &unreadable) != 0)
        return;
    const char *edit = find_edit(file.bytes);
    if (edit != NULL)
        err_set(e, e->code,
                "%s was changed after it was saved: %s. Undo that, or copy the original in "
                "binary mode",
                path, edit);
    mapped_file_close(&file);
}
