/* dump: log and snapshots as JSON lines, for grep and jq.
 *
 * Each line has the "file" and the "offset" that it was read from. A line of a snapshot is in
 * "snapshot", beside "unverified" if the file's checksum is wrong. A record of the WAL has
 * "record": identity, state, entry or mark. An entry has "index", "term" and "type", and for a
 * client's command also its verb, key, value and conditions. Bytes that are not UTF-8 are printed
 * as base64, in a field whose name ends in 64. */
#include "base/mem.h"
#include "base/num.h"
#include "cli/admin/commands.h"
#include "cli/admin/entry.h"
#include "cli/admin/source.h"
#include "cluster/recovery/read_snapshot_file.h"
#include "storage/disk/datadir.h"
#include "storage/disk/salvage.h"

#include <errno.h>
#include <inttypes.h>
#include <jansson.h>
#include <stdio.h>
#include <stdlib.h>

#define PIECE_BYTES ((size_t)1 << 20)

struct dumping {
    uint64_t from, to;
    bool all; /* records without an index, too */
    struct buf out;
    struct buf file;       /* of LAST */
    struct wal_place last; /* the last record that was read */
    uint64_t last_index;   /* of the last entry or mark that was read */
    bool is_incomplete;    /* something was damaged or not readable, and has been reported */
};

static int flush(struct dumping *d, size_t most, struct err *e)
{
    if (d->out.len < most)
        return 0;
    size_t n = fwrite(d->out.ptr, 1, d->out.len, stdout);
    bool whole = n == d->out.len;
    buf_clear(&d->out);
    return whole ? 0 : err_sys(e, errno, "write the output");
}

static void complain(void *ctx, const struct err *why)
{
    struct dumping *d = ctx;
    fprintf(stderr, "copse: dump: %s\n", why->text);
    d->is_incomplete = true;
}

/* ---- log ---- */

static bool wanted(const struct dumping *d, const struct wal_record *r)
{
    if (r->type == WAL_ENTRY)
        return r->entry.index >= d->from && r->entry.index <= d->to;
    return d->all;
}

static int on_record(void *ctx, const struct wal_place *place, const struct wal_record *r,
                     struct err *e)
{
    struct dumping *d = ctx;
    buf_clear(&d->file);
    buf_span(&d->file, span_of(place->file));
    d->last = (struct wal_place){buf_cstr(&d->file), place->at, place->bytes};
    if (r->type == WAL_ENTRY || r->type == WAL_MARK)
        d->last_index = r->type == WAL_ENTRY ? r->entry.index : r->mark.index;
    if (!wanted(d, r))
        return 0;
    entry_line(&d->out, place, r, d->last_index);
    return flush(d, PIECE_BYTES, e);
}

static void ignore(void *ctx CP_UNUSED, const struct err *why CP_UNUSED)
{
}

/* Goes on after the last record that wal_look has read. */
static int dump_rest(struct dumping *d, const char *dir, bool is_damaged, struct err *e)
{
    char *file = d->last.file != NULL ? mem_strdup(d->last.file) : NULL;
    struct salvage rest = {.dir = dir,
                           .io = &diskio_system,
                           .after = {file, d->last.at, d->last.bytes},
                           .record = on_record,
                           .skipped = is_damaged ? complain : ignore,
                           .ctx = d};
    int rv = salvage_log(&rest, e);
    mem_free(file);
    return rv;
}

static int dump_log(struct dumping *d, const char *dir, bool is_live, struct err *e)
{
    struct wal_look look = {.dir = dir, .io = &diskio_system, .record = on_record, .ctx = d};
    struct wal_info info;
    int rv = wal_look(&look, &info, e);
    if (rv == -ENOENT || ferror(stdout)) /* no log, or it was purged meanwhile: not damage */
        return rv;
    if (rv != 0) {
        complain(d, e);
        return dump_rest(d, dir, true, e);
    }
    if (info.torn_bytes == 0 || is_live)
        return 0;
    /* Damage in the very last write looks like a torn end, and good records can follow it. */
    uint64_t at = d->last.at;
    rv = dump_rest(d, dir, false, e);
    if (rv == 0 && d->last.at != at)
        fprintf(stderr,
                "copse: dump: %s has a torn end. Its records after offset %" PRIu64
                " are printed too, but the next start clears them.\n",
                d->last.file, at);
    return rv;
}

/* ---- snapshots ---- */

/* Whether a redacted line of a damaged snapshot can be printed. Damage in the line of a user can
 * hide its password hash from dump_redact. */
static bool is_printable(struct span line)
{
    json_t *json = json_loadb(line.ptr, line.len, JSON_ALLOW_NUL | JSON_DECODE_INT_AS_REAL, NULL);
    bool is_user = span_starts(line, SPAN("{\"user\":")) || json_object_get(json, "roles") != NULL;
    bool can = json_is_object(json) && (!is_user || span_contains(line, SPAN("\"redacted\"}")));
    json_decref(json);
    return can;
}

/* Puts each line of the file within one that says where it stands. */
static int dump_lines(struct dumping *d, const char *path, bool is_damaged, struct err *e)
{
    FILE *file = fopen(path, "re");
    struct buf line = {0};
    char *text = NULL;
    size_t room = 0;
    ssize_t n;
    int rv = 0;
    if (file == NULL)
        return err_sys(e, errno, "open snapshot %s", path);
    for (uint64_t at = 0; rv == 0 && (n = getline(&text, &room, file)) > 0; at += (uint64_t)n) {
        buf_clear(&line);
        buf_add(&line, text, (size_t)n - (text[n - 1] == '\n'));
        dump_redact(&line);
        if (is_damaged && !is_printable(buf_as_span(&line)))
            continue;
        entry_place(&d->out, path, at);
        if (is_damaged)
            buf_lit(&d->out, ",\"unverified\":true");
        buf_lit(&d->out, ",\"snapshot\":");
        buf_span(&d->out, buf_as_span(&line));
        buf_lit(&d->out, "}\n");
        rv = flush(d, PIECE_BYTES, e);
    }
    if (rv == 0 && !feof(file))
        rv = err_sys(e, errno, "read snapshot %s", path);
    (void)fclose(file);
    free(text);
    buf_fini(&line);
    return rv;
}

/* Reads it twice: its one checksum is at the end, and each line must say whether it holds. */
static int dump_snapshot(struct dumping *d, const char *dir, struct snapfile_id id, struct err *e)
{
    char *path = snapfile_path(dir, id);
    struct load_result r;
    uint64_t bytes;
    int rv = source_check_snapshot(path, NULL, NULL, &r, &bytes, e);
    load_result_fini(&r);
    if (rv == ERR_CORRUPT)
        complain(d, e);
    if (rv == 0 || rv == ERR_CORRUPT)
        rv = dump_lines(d, path, rv != 0, e);
    mem_free(path);
    return rv;
}

/* The oldest first, as they were written. */
static int dump_snapshots(struct dumping *d, const char *dir, struct err *e)
{
    struct snapfile_list list = {0};
    int rv = snapfile_find(&diskio_system, dir, &list, e);
    size_t count = rv == 0 ? list.n : 0;
    if (rv != 0)
        complain(d, e);
    for (size_t i = count; !ferror(stdout) && i-- > 0;) {
        rv = dump_snapshot(d, dir, list.v[i], e);
        if (rv != 0 && rv != -ENOENT && !ferror(stdout)) /* -ENOENT: purged meanwhile */
            complain(d, e);
    }
    snapfile_list_fini(&list);
    return ferror(stdout) ? rv : 0;
}

/* ---- the command ---- */

static int dump_both(struct dumping *d, const struct opts *o, struct err *e)
{
    struct datadir dir;
    long holder;
    bool log = opts_flag(o, "log"), snapshot = opts_flag(o, "snapshot");
    int rv = datadir_look(&dir, o->args[0], &holder, e);
    if (rv != 0)
        return rv;
    if (snapshot || !log)
        rv = dump_snapshots(d, dir.snap, e);
    if (rv == 0 && (log || !snapshot))
        rv = dump_log(d, dir.wal, holder != 0, e);
    struct err ignored;
    int last = flush(d, 1, rv == 0 ? e : &ignored);
    datadir_close(&dir);
    return rv == 0 ? last : rv;
}

/* Leaves *OUT if the option is not given. */
static int read_index(const struct opts *o, const char *name, uint64_t *out, struct err *e)
{
    if (!opts_get(o, name)->set || num_u64(span_of(opts_text(o, name)), out))
        return 0;
    return err_set(e, ERR_USAGE, "--%s=%s: it takes a whole number", name, opts_text(o, name));
}

enum exit_status dump_run(struct session *s, const struct opts *o)
{
    struct dumping d = {.from = 0, .to = UINT64_MAX};
    struct err e = {.code = 0};
    d.all = !opts_get(o, "from")->set && !opts_get(o, "to")->set;
    bool failed = admin_check_argument(o, "which directory?", &e) != 0 ||
                  read_index(o, "from", &d.from, &e) != 0 || read_index(o, "to", &d.to, &e) != 0 ||
                  dump_both(&d, o, &e) != 0;
    buf_fini(&d.out);
    buf_fini(&d.file);
    return failed ? admin_fail(s, &e) : d.is_incomplete ? EXIT_FAILED : EXIT_FINE;
}
