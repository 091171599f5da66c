#include "checkout.h"

#include "base/env.h"
#include "base/num.h"
#include "base/saved_text.h"

#include <fcntl.h>
#include <fnmatch.h>
#include <ftw.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

const char *const checkout_files[] = {"a.sh", "d/a", "d/b.key", "d/d/a"};

static char top[PATH_MAX];

struct checkout_input checkout_read_input(struct span bytes)
{
    struct checkout_input in = {.path = "a"};
    struct span line = span_cut(&bytes, '\n');
    size_t at = 0;

    in.top = span_cut(&bytes, '\f');
    in.inner = bytes;
    line.len = num_min(line.len, CHECKOUT_PATH_MAX_BYTES);
    while (line.len > 0) {
        struct span name = span_cut(&line, '/');

        /* That leaves out the names that have a meaning, such as .. and .git. */
        if (name.len > 0 && name.ptr[0] != '.' && memchr(name.ptr, '\0', name.len) == NULL)
            at += (size_t)snprintf(in.path + at, sizeof(in.path) - at, "%s%.*s", at > 0 ? "/" : "",
                                   (int)name.len, name.ptr);
    }
    for (size_t i = 0; i < CP_COUNT(checkout_files); i++) {
        const struct span file = span_of(checkout_files[i]);

        if (span_starts(span_of(in.path), file) && in.path[file.len] == '/')
            in.path[file.len] = '\0';
    }
    return in;
}

static int remove_one(const char *path, const struct stat *status, int type, struct FTW *place)
{
    (void)status;
    (void)type;
    (void)place;
    return remove(path);
}

static void remove_checkout(void)
{
    CP_ASSERT(nftw(top, remove_one, 8, FTW_DEPTH | FTW_PHYS) == 0);
}

static void make_checkout(void)
{
    static const char *const directories[] = {".git", "d", "d/d"};
    const char *parent = env_text("TMPDIR");
    char path[PATH_MAX];

    snprintf(path, sizeof(path), "%s/copse-fuzz-XXXXXX", parent[0] != '\0' ? parent : "/tmp");
    CP_ASSERT(mkdtemp(path) != NULL && realpath(path, top) != NULL && atexit(remove_checkout) == 0);

    int dir = open(top, O_RDONLY | O_DIRECTORY | O_CLOEXEC);

    for (size_t i = 0; i < CP_COUNT(directories); i++)
        CP_ASSERT(mkdirat(dir, directories[i], 0700) == 0);
    for (size_t i = 0; i < CP_COUNT(checkout_files); i++)
        CP_ASSERT(close(openat(dir, checkout_files[i], O_CREAT | O_CLOEXEC, 0600)) == 0);
    close(dir);
}

const char *checkout_path(const char *name)
{
    static char path[2 * PATH_MAX];

    if (top[0] == '\0')
        make_checkout();
    snprintf(path, sizeof(path), "%s/%s", top, name);
    return path;
}

static bool is_plain(struct span text)
{
    for (size_t i = 0; i < text.len; i++) {
        if (text.ptr[i] == '\r' || text.ptr[i] == '\0' || (unsigned char)text.ptr[i] >= 0x80)
            return false;
    }
    return true;
}

void checkout_save(const char *name, struct span text, enum editor editor)
{
    const struct span starts[] = {SPAN(""), BYTE_ORDER_MARK, SPAN("\n"), SPAN("\xff\xfe")};
    const struct span ends[] = {SPAN("\n"), SPAN("\r\n"), SPAN("\r\n  \n# a\n"), SPAN("\r\0\n")};
    SCOPED(buf) saved = {0};

    editor = is_plain(text) ? editor : EDITOR_NONE;
    buf_span(&saved, starts[editor]);
    for (size_t i = 0; i < text.len; i++) {
        buf_span(&saved, text.ptr[i] == '\n' ? ends[editor] : span_make(text.ptr + i, 1));
        if (editor == EDITOR_UTF16)
            buf_char(&saved, '\0');
    }

    /* With O_TRUNC, ext4 would write each version to the disk. */
    int fd = open(checkout_path(name), O_WRONLY | O_CREAT | O_CLOEXEC, 0600);

    CP_ASSERT(write(fd, buf_cstr(&saved), saved.len) == (ssize_t)saved.len);
    CP_ASSERT(ftruncate(fd, (off_t)saved.len) == 0 && close(fd) == 0);
}

static bool matches_name(struct span pattern, struct span name)
{
    SCOPED(buf) a = {0}, b = {0};

    buf_span(&a, pattern);
    buf_span(&b, name);
    return fnmatch(buf_cstr(&a), buf_cstr(&b), 0) == 0;
}

bool checkout_matches(struct span pattern, struct span path)
{
    struct span names[CHECKOUT_PATH_MAX_BYTES];
    bool reaches[CHECKOUT_PATH_MAX_BYTES] = {true}; /* the pattern so far matches that many names */
    size_t count = 0;

    while (path.len > 0)
        names[count++] = span_cut(&path, '/');
    while (pattern.len > 0) {
        struct span part = span_cut(&pattern, '/');
        bool is_any = span_eq(part, SPAN("**"));

        for (size_t i = 1; is_any && i <= count; i++)
            reaches[i] = reaches[i] || reaches[i - 1];
        if (is_any && pattern.len > 0)
            continue;
        for (size_t i = count; i > 0; i--)
            reaches[i] = reaches[i - 1] && matches_name(part, names[i - 1]);
        reaches[0] = false;
    }
    return reaches[count];
}
