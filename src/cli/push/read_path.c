/* The source of a push in the file system: one file in its format, or a directory of files. */
#include "base/file.h"
#include "cli/push/source_tree.h"
#include "cli/tree/key_path.h"

#include <dirent.h>
#include <errno.h>
#include <fnmatch.h>
#include <stdlib.h>
#include <sys/stat.h>

static const struct format {
    const char *name, *pattern;
    source_reader *read; /* NULL: the bytes are one value */
} formats[] = {
    {"json", "*.json", source_read_json},
    {"yaml", "*.yaml", source_read_yaml},
    {"yaml", "*.yml", source_read_yaml},
    {"env", "*.env", source_read_env},
    {"raw", "*", NULL},
};

static bool refuse_errno(struct source_tree *t, int number)
{
    return source_tree_refuse(t, "%s", strerror(number));
}

static bool read_file(struct source_tree *t, source_reader *read)
{
    struct buf bytes = {0};
    int rc = file_read_argument(t->file, SOURCE_BYTES_MAX, &bytes);
    bool good;

    if (rc != 0)
        good = rc == -EFBIG ? source_tree_refuse_size(t) : refuse_errno(t, -rc);
    else if (read != NULL)
        good = source_read_text(t, read, &bytes);
    else
        good = source_tree_add_value(t, buf_as_span(&bytes));
    buf_fini(&bytes);
    return good;
}

/* Replaces `st` by that of the link's target. `top` is the real path of the source. */
static bool follow_link(struct source_tree *t, const char *top, struct stat *st)
{
    char *target = realpath(t->file, NULL);
    bool good = true;

    if (target == NULL || stat(target, st) < 0)
        good = source_tree_refuse(t, "cannot follow the link: %s", strerror(errno));
    else if (S_ISDIR(st->st_mode))
        good = source_tree_refuse(t, "a link to a directory cannot be pushed; copy the directory");
    else if (!key_path_is_below(span_of(target), span_of(top)))
        good = source_tree_refuse(t, "the link leads out of the source; copy the file");
    free(target);
    return good;
}

static bool read_directory(struct source_tree *t, const char *top);

static bool read_entry(struct source_tree *t, const char *top)
{
    struct stat st;

    if (lstat(t->file, &st) < 0)
        return refuse_errno(t, errno);
    if (S_ISDIR(st.st_mode))
        return read_directory(t, top);
    if (S_ISLNK(st.st_mode) && !follow_link(t, top, &st))
        return false;
    if (!S_ISREG(st.st_mode))
        return source_tree_refuse(t, "a special file cannot be pushed");
    return read_file(t, NULL);
}

static int is_pushed(const struct dirent *entry)
{
    const char *name = entry->d_name;

    return strcmp(name, ".") != 0 && strcmp(name, "..") != 0 && strcmp(name, ".git") != 0 &&
           fnmatch(".*.copse", name, 0) != 0;
}

static bool read_directory(struct source_tree *t, const char *top)
{
    const char *directory = t->file, *slash = directory[strlen(directory) - 1] == '/' ? "" : "/";
    struct dirent **entries;
    struct buf path = {0};
    int count = scandir(directory, &entries, is_pushed, alphasort);

    if (count < 0)
        return refuse_errno(t, errno);

    bool good = source_tree_add_directory(t, false);

    for (int i = 0; i < count; i++) {
        buf_clear(&path);
        buf_printf(&path, "%s%s%s", directory, slash, entries[i]->d_name);
        t->file = buf_cstr(&path);
        good = good && source_tree_enter(t, span_of(entries[i]->d_name)) && read_entry(t, top);
        if (good)
            source_tree_leave(t);
        free(entries[i]);
    }
    t->file = directory;
    free(entries);
    buf_fini(&path);
    return good;
}

static const struct format *find_format(const char *name, const char *file)
{
    for (const struct format *f = formats; f < formats + CP_COUNT(formats); f++) {
        if (name != NULL ? strcmp(name, f->name) == 0
                         : fnmatch(f->pattern, file, FNM_CASEFOLD) == 0)
            return f;
    }
    return NULL;
}

bool source_read_path(struct source_tree *t, const char *format)
{
    const struct format *found = find_format(format, t->file);
    bool is_input = strcmp(t->file, "-") == 0;
    struct stat st;

    if (found == NULL || (is_input && format == NULL))
        return source_tree_refuse(t, "give --format json, yaml, env or raw");
    if (is_input || stat(t->file, &st) < 0 || !S_ISDIR(st.st_mode))
        return read_file(t, found->read);
    if (format != NULL && found->read != NULL)
        return source_tree_refuse(t,
                                  "the files of a directory are pushed as they are; omit --format");

    char *top = realpath(t->file, NULL);
    bool good = top != NULL ? read_directory(t, top) : refuse_errno(t, errno);

    free(top);
    return good;
}
