#include "cli/checkout/read_path.h"

#include "base/file.h"
#include "cli/document/read.h"
#include "cli/tree/key_path.h"

#include <dirent.h>
#include <errno.h>
#include <fnmatch.h>
#include <stdlib.h>
#include <sys/stat.h>

/* A directory that is being read. */
struct level {
    const struct level *parent; /* or NULL */
    const char *path;
    struct stat status;
};

struct reader {
    const struct read_path *source;
    struct document *out;
    char *top; /* the real path of the source */
};

static bool refuse_errno(struct document *d, int number)
{
    return number == EFBIG ? document_refuse_size(d) : document_refuse(d, "%s", strerror(number));
}

/* ---- files ---- */

/* The file is stored in any case: it may be meant for another reader than pull --typed. */
static void check_document(struct document *d, document_reader *read, struct span bytes)
{
    struct document trial = {.place = d->place};

    if (document_read(&trial, read, SPAN(""), bytes))
        buf_span(&d->warnings, buf_as_span(&trial.warnings));
    else
        buf_printf(&d->warnings, "%s; the file is stored, but pull --typed cannot read it\n",
                   buf_cstr(&trial.error));
    document_fini(&trial);
}

static bool add_bytes(struct document *d, struct span name, struct span bytes)
{
    return document_add(d, (struct document_node){.name = name, .text = document_keep(d, bytes)});
}

static bool read_inner_file(struct document *d, struct span name, const char *path)
{
    document_reader *read = document_reader_for(name);
    struct buf bytes = {0};
    int rc = file_read(path, DOCUMENT_BYTES_MAX, &bytes);
    bool good = rc == 0 ? add_bytes(d, name, buf_as_span(&bytes)) : refuse_errno(d, -rc);

    if (good && read != NULL)
        check_document(d, read, buf_as_span(&bytes));
    buf_fini(&bytes);
    return good;
}

static bool add_only_value(const struct read_path *source, struct document *d, bool is_regular,
                           struct span bytes)
{
    document_reader *read = document_reader_for(span_of(source->key));

    /* That is what a pipe gets from a command that has failed. */
    if (bytes.len == 0 && !is_regular && !source->allows_empty)
        return document_refuse(d, "the input is empty; add --allow-empty if that is right");
    if (read != NULL)
        check_document(d, read, bytes);
    else if (source->format == NULL &&
             fnmatch("*.env.*", basename(source->path), FNM_CASEFOLD) == 0 &&
             fnmatch("*.age", source->path, 0) != 0)
        document_warn(d, "the file becomes one value; give --format env for a key for each line, "
                         "or --format raw if that is right");
    return add_bytes(d, SPAN(""), bytes);
}

static bool read_only_file(const struct read_path *source, struct document *d, bool is_regular)
{
    document_reader *read = source->format != NULL ? document_reader_named(source->format)
                                                   : document_reader_for(span_of(source->path));
    struct buf bytes = {0};
    int rc = file_read_argument(source->path, DOCUMENT_BYTES_MAX, &bytes);
    bool good;

    if (rc != 0) {
        good = refuse_errno(d, -rc);
    } else if (read == NULL) {
        good = add_only_value(source, d, is_regular, buf_as_span(&bytes));
    } else {
        good = document_read(d, read, SPAN(""), buf_as_span(&bytes));
        if (!good)
            buf_lit(&d->error, "; if the file is right, --format raw stores it as one value");
    }
    buf_fini(&bytes);
    return good;
}

/* ---- directories ---- */

/* Replaces the status by that of the link's target. */
static bool follow_link(const struct reader *r, struct level *link)
{
    char *target = realpath(link->path, NULL);
    bool good = true;

    if (target == NULL || stat(target, &link->status) < 0)
        good = document_refuse(r->out, "cannot follow the link: %s", strerror(errno));
    else if (!r->source->follows_links && S_ISDIR(link->status.st_mode))
        good = document_refuse(r->out, "a link to a directory needs --follow-links");
    else if (!r->source->follows_links && !key_path_is_below(span_of(target), span_of(r->top)))
        good = document_refuse(r->out, "the link leads out of the source; add --follow-links");
    free(target);
    return good;
}

static bool read_directory(const struct reader *r, struct span name, const struct level *dir);

static bool read_entry(const struct reader *r, const struct level *dir, const char *entry)
{
    struct document *d = r->out;
    struct buf path = {0};

    buf_printf(&path, "%s%s%s", dir->path, dir->path[strlen(dir->path) - 1] == '/' ? "" : "/",
               entry);
    buf_char(&path, '\0');

    struct level level = {.parent = dir, .path = document_keep(d, buf_as_span(&path)).ptr};
    struct span name = span_from(span_of(level.path), strlen(level.path) - strlen(entry));

    buf_fini(&path);
    d->place.origin = span_of(level.path);
    if (lstat(level.path, &level.status) < 0)
        return refuse_errno(d, errno);
    if (S_ISLNK(level.status.st_mode) && !follow_link(r, &level))
        return false;
    if (S_ISDIR(level.status.st_mode))
        return read_directory(r, name, &level);
    if (!S_ISREG(level.status.st_mode))
        return document_refuse(d, "a special file cannot be pushed");
    return read_inner_file(d, name, level.path);
}

static int is_pushed(const struct dirent *entry)
{
    const char *name = entry->d_name;

    return strcmp(name, ".") != 0 && strcmp(name, "..") != 0 && strcmp(name, ".git") != 0 &&
           fnmatch(".*.copse", name, 0) != 0;
}

static bool read_directory(const struct reader *r, struct span name, const struct level *dir)
{
    struct dirent **entries;
    bool is_volume = false;

    for (const struct level *up = dir->parent; up != NULL; up = up->parent) {
        if (up->status.st_dev == dir->status.st_dev && up->status.st_ino == dir->status.st_ino)
            return document_refuse(r->out, "a link leads back to a directory that it is in");
    }

    int count = scandir(dir->path, &entries, is_pushed, alphasort);

    if (count < 0)
        return refuse_errno(r->out, errno);
    /* Kubernetes keeps the files of a volume under names that begin with "..", and links to them.
     */
    for (int i = 0; r->source->follows_links && i < count; i++)
        is_volume = is_volume || strcmp(entries[i]->d_name, "..data") == 0;

    bool good = document_add(r->out, (struct document_node){.name = name, .kind = DOCUMENT_MAP});

    for (int i = 0; i < count; i++) {
        if (good && !(is_volume && strncmp(entries[i]->d_name, "..", 2) == 0))
            good = read_entry(r, dir, entries[i]->d_name);
        free(entries[i]);
    }
    free(entries);
    if (good)
        document_close(r->out);
    return good;
}

bool read_path(const struct read_path *source, struct document *out)
{
    const char *format = source->format;
    bool is_input = strcmp(source->path, "-") == 0;
    bool is_parsed = format != NULL && strcmp(format, "raw") != 0;
    struct level top = {.path = source->path};

    out->place.origin = span_of(source->path);
    if (is_parsed ? document_reader_named(format) == NULL : is_input && format == NULL)
        return document_refuse(out, "give --format json, yaml, env or raw");
    if (!is_input && stat(source->path, &top.status) < 0)
        return refuse_errno(out, errno);
    if (!S_ISDIR(top.status.st_mode))
        return read_only_file(source, out, S_ISREG(top.status.st_mode));
    if (is_parsed)
        return document_refuse(out,
                               "the files of a directory are pushed as they are; omit --format");

    const struct reader r = {.source = source, .out = out, .top = realpath(source->path, NULL)};
    bool good = r.top != NULL ? read_directory(&r, SPAN(""), &top) : refuse_errno(out, errno);

    free(r.top);
    return good;
}
