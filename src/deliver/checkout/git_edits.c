/* Whether files differ from their commit. git status does not look at a file that is marked with
 * skip-worktree or assume-unchanged, so we compare those ourselves. With core.ignoreStat, that is
 * every file. */
#include "base/file.h"
#include "deliver/checkout/declared_modes.h"
#include "deliver/checkout/git_priv.h"

#include <gnutls/crypto.h>
#include <limits.h>
#include <sys/stat.h>
#include <unistd.h>

#define ARGUMENTS_MAX_BYTES 65536 /* of one git, with their pointers */
#define SHA256_DIGITS       64    /* of an id; SHA-1 has fewer */

struct comparison {
    const char *directory; /* ends with a slash */
    const json_t *paths;

    /* Files whose bytes differ from git's. A filter may explain that, so git must judge them. */
    struct buf names; /* each ends with a NUL */
    struct buf ids;   /* a line for each */
    size_t count;
};

static void comparison_fini(struct comparison *c)
{
    buf_fini(&c->names);
    buf_fini(&c->ids);
}

/* Whether git has `bytes` under this id. git hash-object would take several times as long. */
static bool has_id(struct span bytes, struct span id)
{
    gnutls_digest_algorithm_t algorithm =
        id.len == SHA256_DIGITS ? GNUTLS_DIG_SHA256 : GNUTLS_DIG_SHA1;
    unsigned char digest[SHA256_DIGITS / 2];
    const gnutls_datum_t datum = {digest, gnutls_hash_get_len(algorithm)};
    char digits[SHA256_DIGITS + 1];
    SCOPED(buf) object = {0};

    buf_printf(&object, "blob %zu", bytes.len);
    buf_char(&object, '\0');
    buf_span(&object, bytes);
    return gnutls_hash_fast(algorithm, object.ptr, object.len, digest) == 0 &&
           gnutls_hex_encode(&datum, digits, &(size_t){sizeof(digits)}) == 0 &&
           span_eq(span_of(digits), id);
}

/* Returns whether git finds the doubtful files unchanged, and forgets them. */
static bool ask_git(struct comparison *c)
{
    const char *const start[] = {GIT, "hash-object", "--"};
    SCOPED(buf) words = {0};

    if (c->count == 0)
        return true;
    buf_add(&words, (const void *)start, sizeof(start));
    for (struct span rest = buf_as_span(&c->names); rest.len > 0;) {
        const char *word = span_cut(&rest, '\0').ptr;

        buf_add(&words, (const void *)&word, sizeof(word));
    }
    buf_add(&words, (const void *)&(char *){NULL}, sizeof(char *));

    bool are_unchanged =
        git_answers(c->directory, (const char *const *)(void *)words.ptr, buf_as_span(&c->ids));

    buf_clear(&c->names);
    buf_clear(&c->ids);
    c->count = 0;
    return are_unchanged;
}

/* Returns false after a difference, which may be that of an earlier file. */
static bool compare_content(struct comparison *c, const char *path, struct span name,
                            struct span id)
{
    SCOPED(buf) bytes = {0};

    if (file_read(path, DOCUMENT_BYTES_MAX, &bytes) == 0 && has_id(buf_as_span(&bytes), id))
        return true;
    buf_span(&c->names, name);
    buf_char(&c->names, '\0');
    buf_span(&c->ids, id);
    buf_char(&c->ids, '\n');
    c->count++;
    return c->names.len + c->count * sizeof(char *) < ARGUMENTS_MAX_BYTES || ask_git(c);
}

/* `entry` is "TAG MODE ID STAGE", and the tag H means that git status has looked. Returns false
 * after a difference. */
static bool compare(struct comparison *c, struct span entry, struct span name)
{
    struct span tag = span_cut(&entry, ' '), mode = span_cut(&entry, ' '),
                id = span_cut(&entry, ' ');
    bool is_link = span_eq(mode, SPAN("120000")), is_submodule = span_eq(mode, SPAN("160000"));
    SCOPED(buf) path = {0};
    char target[PATH_MAX];
    struct stat file;

    if (span_eq(tag, SPAN("H")) && !is_submodule)
        return true;
    buf_span(&path, span_of(c->directory));
    buf_span(&path, name);

    const json_t *use = json_object_get(c->paths, buf_cstr(&path));

    if (is_submodule)
        return use == NULL || !git_has_entry(buf_as_span(&path), ".git") ||
               !git_has_edits(path.ptr, c->paths);
    /* Declarations count even if they are excluded, and so do links in the middle of a chain. */
    if (use == NULL && !is_link && strcmp(basename(path.ptr), DECLARED_MODES_FILE) != 0)
        return true;
    if (lstat(path.ptr, &file) != 0)
        return use == NULL;
    if (is_link) {
        ssize_t bytes = readlink(path.ptr, target, sizeof(target));

        return bytes > 0 && has_id(span_make(target, (size_t)bytes), id);
    }
    if (!S_ISREG(file.st_mode) ||
        (json_is_null(use) && span_eq(mode, SPAN("100755")) != ((file.st_mode & S_IXUSR) != 0)))
        return false;
    return compare_content(c, path.ptr, name, id);
}

bool git_has_edits(const char *real, const json_t *paths)
{
    SCOPED(buf) directory = {0}, list = {0};
    const char *name = git_locate(real, &directory);
    const char *const status[] = {
        GIT,  "status", "--porcelain", "--untracked-files=no", "--ignore-submodules=dirty",
        "--", name,     NULL};
    const char *const entries[] = {GIT, "ls-files", "-z", "-v", "--stage", "--", name, NULL};
    SCOPED(comparison) c = {.directory = buf_cstr(&directory), .paths = paths};

    if (!git_answers(c.directory, status, SPAN("")) ||
        git_run(c.directory, entries, true, &list, NULL) != 0)
        return true;
    for (struct span rest = buf_as_span(&list); rest.len > 0;) {
        struct span file = span_cut(&rest, '\0'), entry = span_cut(&file, '\t');

        if (!compare(&c, entry, file))
            return true;
    }
    return !ask_git(&c);
}
