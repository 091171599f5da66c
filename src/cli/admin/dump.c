/* dump: log and snapshots as JSON lines, for grep and jq. */
#include "base/mem.h"
#include "base/num.h"
#include "cli/admin/commands.h"
#include "cli/admin/entry.h"
#include "cli/admin/source.h"
#include "cluster/recovery/read_snapshot_file.h"
#include "storage/disk/datadir.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>

#define PIECE_BYTES ((size_t)1 << 20)

struct dumping {
    uint64_t from, to;
    bool all; /* records without an index, too */
    struct buf out;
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
    if (!wanted(d, r))
        return 0;
    entry_line(&d->out, place, r);
    return flush(d, PIECE_BYTES, e);
}

static int dump_log(struct dumping *d, const char *dir, struct err *e)
{
    struct wal_look look = {.dir = dir, .io = &diskio_system, .record = on_record, .ctx = d};
    struct wal_info info;
    return wal_look(&look, &info, e);
}

/* ---- snapshots ---- */

/* Puts each line of the file within one that says where it stands. */
static int dump_lines(struct dumping *d, const char *path, struct err *e)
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
        buf_add(&line, text, (size_t)n - 1);
        dump_redact(&line);
        entry_place(&d->out, path, at);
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

/* Read twice: nothing of a damaged one is written, it is no JSON, perhaps. */
static int dump_snapshot(struct dumping *d, const char *dir, struct snapfile_id id, struct err *e)
{
    char *path = snapfile_path(dir, id);
    struct load_result r;
    uint64_t bytes;
    int rv = source_check_snapshot(path, NULL, NULL, &r, &bytes, e);
    load_result_fini(&r);
    if (rv == 0)
        rv = dump_lines(d, path, e);
    mem_free(path);
    return rv;
}

/* The oldest first, as they were written. */
static int dump_snapshots(struct dumping *d, const char *dir, struct err *e)
{
    struct snapfile_list list = {0};
    int rv = snapfile_find(&diskio_system, dir, &list, e);
    for (size_t i = list.n; rv == 0 && i-- > 0;) {
        rv = dump_snapshot(d, dir, list.v[i], e);
        if (rv == -ENOENT)
            rv = 0; /* purged meanwhile */
    }
    snapfile_list_fini(&list);
    return rv;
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
        rv = dump_log(d, dir.wal, e);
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
    return failed ? admin_fail(s, &e) : EXIT_FINE;
}
