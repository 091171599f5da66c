#include "cli/admin/fetch_backup.h"

#include "base/durable_file.h"
#include "base/file.h"
#include "base/mem.h"
#include "cli/admin/part_lock.h"
#include "cli/admin/source.h"
#include "client/common/reply.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <stdio.h>
#include <sys/stat.h>
#include <unistd.h>

#define WRITE_BYTES ((size_t)256 << 10)
#define SILENCE_NS  (60 * (uint64_t)NS_PER_S) /* for one line, which may hold a large value */

/* Writes all lines until the response ends, and leaves the reason for that in `f`. Returns 0 or
 * -errno. A backup may take long, so --total-timeout counts only if it is given. */
static int copy_lines(const struct session *s, struct http_reply *reply, int fd, struct fail *f)
{
    struct buf lines = {0};
    int rc = 0;

    for (bool more = true; more && rc == 0;) {
        uint64_t now_ns = clock_mono_ns(&clock_system), limit_ns = s->client.limit_ns;
        struct span line;

        more = http_read_line(reply, limit_ns > 0 ? limit_ns : now_ns + SILENCE_NS, &line, f) == 0;
        if (more && limit_ns > 0 && now_ns >= limit_ns) { /* reading fails only if it has to wait */
            buf_lit(&f->text, "--total-timeout has expired");
            f->cause = FAIL_OUT_OF_TIME;
            more = false;
        }
        if (more) {
            buf_span(&lines, line);
            buf_char(&lines, '\n');
        }
        if (!more || lines.len >= WRITE_BYTES) {
            rc = file_write_fd(fd, buf_as_span(&lines));
            buf_clear(&lines);
        }
    }
    buf_fini(&lines);
    return rc;
}

static enum exit_status explain_refusal(const struct http_reply *reply, struct fail *f)
{
    buf_printf(&f->text, "the server sent no backup, but HTTP status %d: ", reply->status);
    reply_reason(reply, &f->text);
    return session_fail(f, EXIT_SERVER);
}

static enum exit_status download(struct session *s, bool with_events, const char *part, int fd,
                                 struct fail *f)
{
    const struct client_request r = {.method = "GET",
                                     .path = SPAN("/v2/backup"),
                                     .query = with_events ? NULL : "events=false",
                                     .lines = true,
                                     .is_fresh = true};
    struct http_reply reply = {0};
    enum exit_status status = EXIT_FINE;

    if (client_do(&s->client, &r, &reply, f) != 0) {
        status = session_fail(f, session_status_of(f));
    } else if (reply.stream == NULL) {
        status = explain_refusal(&reply, f);
    } else {
        struct err e;
        int rc = copy_lines(s, &reply, fd, f);

        if (rc != 0 || fsync(fd) != 0) {
            err_sys(&e, rc != 0 ? -rc : errno, "write %s", part);
            status = session_fail_text(e.text, EXIT_ARGUMENTS);
        }
    }
    http_reply_fini(&reply);
    return status;
}

/* A file that a backup may replace. */
struct old_file {
    const char *path;
    enum { OLD_NO_BACKUP, OLD_BACKUP, OLD_UNREADABLE } kind; /* a missing file is no backup */
    uint64_t index;                                          /* of a backup */
    int errnum;                                              /* of an unreadable file */
};

static struct old_file look_at(const char *path)
{
    struct old_file old = {.path = path};
    struct buf start = {0};
    int fd = open(path, O_RDONLY | O_NONBLOCK | O_CLOEXEC); /* a pipe must not block */
    int rc = fd < 0 ? -errno : file_read_fd(fd, LOAD_PEEK_BYTES, &start);

    if (rc != 0 && rc != -EFBIG && rc != -ENOENT && rc != -EISDIR) {
        old.kind = OLD_UNREADABLE;
        old.errnum = -rc;
    } else if (load_peek_index(buf_as_span(&start), &old.index)) {
        old.kind = OLD_BACKUP;
    }
    if (fd >= 0)
        close(fd);
    buf_fini(&start);
    return old;
}

static void describe(struct buf *out, const struct old_file *old)
{
    if (old->kind == OLD_BACKUP)
        buf_printf(out, "%s has index %" PRIu64, old->path, old->index);
    else
        buf_printf(out, "%s cannot be read (%s)", old->path, strerror(old->errnum));
}

static void warn_of_old(const struct old_file *old, const struct old_file *kept, bool is_kept,
                        uint64_t new_index)
{
    struct buf text = {0};

    describe(&text, old);
    if (old->kind == OLD_BACKUP)
        buf_printf(&text,
                   ", but the new backup has only index %" PRIu64
                   ", so the server may have lost data",
                   new_index);
    if (!is_kept) {
        buf_lit(&text, ". The old file is not kept, because ");
        describe(&text, kept);
    } else {
        buf_printf(&text, ". The old file is kept as %s", kept->path);
        if (kept->kind == OLD_BACKUP)
            buf_printf(&text, ", in place of one with index %" PRIu64, kept->index);
    }
    fprintf(stderr,
            "Warning: %s. Delete %s once you are sure that the server has the right data.\n",
            buf_cstr(&text), kept->path);
    buf_fini(&text);
}

/* The index of a store never goes down, so a backup with a higher one than the new backup may be
 * the last copy of data that the server has lost. Such a file moves to PATH.kept, unless that has
 * an index at least as high. A file that cannot be read may have any index. */
static int keep_old(const char *path, uint64_t new_index, struct err *e)
{
    struct old_file old = look_at(path);

    if (old.kind == OLD_NO_BACKUP || (old.kind == OLD_BACKUP && old.index <= new_index))
        return 0;

    char *kept_path = mem_printf("%s.kept", path);
    struct old_file kept = look_at(kept_path);
    bool is_kept = kept.kind == OLD_NO_BACKUP ||
                   (kept.kind == OLD_BACKUP && old.kind == OLD_BACKUP && old.index > kept.index);
    int rc = is_kept ? durable_file_rename(AT_FDCWD, path, kept_path, e) : 0;

    if (rc == 0)
        warn_of_old(&old, &kept, is_kept, new_index);
    mem_free(kept_path);
    return rc;
}

/* `f` says how the response ended. */
static enum exit_status verify_and_store(int fd, bool with_events, const char *part,
                                         const char *path, struct fail *f)
{
    struct load_result found;
    struct err e;
    uint64_t bytes;
    enum exit_status status = EXIT_FINE;
    bool is_sound = source_check_snapshot(part, NULL, NULL, &found, &bytes, &e) == 0;
    bool is_own = part_lock_check(fd, part, &e) == 0; /* or another file was verified */

    if (is_own && !is_sound) {
        fprintf(stderr, "Error:  the backup cannot be verified, so %s is not written: %s\n", path,
                e.text);
        fprintf(stderr, "The response ended with: %s\n", buf_cstr(&f->text));
        status = session_status_of(f);
    } else if (!is_own || keep_old(path, found.head.index, &e) != 0 ||
               part_lock_check(fd, part, &e) != 0 ||
               durable_file_rename(AT_FDCWD, part, path, &e) != 0) {
        status = session_fail_text(e.text, EXIT_ARGUMENTS);
    } else {
        printf("%s: index %" PRIu64 ", %" PRIu64 " key%s, %" PRIu64 " bytes, verified\n", path,
               found.head.index, found.sums.files, found.sums.files == 1 ? "" : "s", bytes);
        if (!with_events && found.sums.events > 0)
            fputs(
                "Warning: the backup includes the event history, because the server is older than "
                "1.13.0.\n",
                stderr);
    }
    load_result_fini(&found);
    return status;
}

static enum exit_status fetch(struct session *s, bool with_events, const char *part,
                              const char *path)
{
    struct fail f = {0};
    struct err e;
    int fd = part_lock_create_file(part, &e);

    if (fd < 0)
        return session_fail_text(e.text, EXIT_ARGUMENTS);

    enum exit_status status = download(s, with_events, part, fd, &f);

    if (status == EXIT_FINE)
        status = verify_and_store(fd, with_events, part, path, &f);
    part_lock_release(fd, part);
    fail_fini(&f);
    return status;
}

enum exit_status fetch_backup_run(struct session *s, const struct opts *o)
{
    const char *path = o->args[0];
    struct stat st;

    if (o->args_count != 1)
        return session_refuse("usage: copse backup FILE");
    for (size_t i = 0; i < o->count; i++)
        if (o->values[i].set && &o->values[i] != opts_get(o, "no-events"))
            return session_refuse("Give either a file for a backup over the network, or the "
                                  "options for a data directory");
    if (path[0] == '\0' || strcmp(path, "-") == 0 ||
        (lstat(path, &st) == 0 && !S_ISREG(st.st_mode)))
        return session_refuse("A backup over the network goes into a regular file. To copy a data "
                              "directory, give --data-dir and --backup-dir");

    session_limit_time(s);

    enum exit_status status = session_open_with_fallback(s);
    struct buf part = {0};

    buf_printf(&part, "%s.part", path);
    if (status == EXIT_FINE)
        status = fetch(s, !opts_flag(o, "no-events"), buf_cstr(&part), path);
    buf_fini(&part);
    return status;
}
