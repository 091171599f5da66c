#include "cli/admin/last_write.h"

#include "cli/admin/source.h"

#include <inttypes.h>
#include <stdio.h>

struct last_write last_write_of_backup(const struct load_result *backup)
{
    const struct dump_head *head = &backup->head;
    int64_t stamp_ns = head->clocks.last_stamp_ns != 0 ? head->clocks.last_stamp_ns : head->time_ns;

    return (struct last_write){.term = head->raft_term,
                               .entry = head->raft_index,
                               .has_contents = true,
                               .keys = backup->sums.files,
                               .wall_ns = stamp_ns + head->clocks.wall_ns};
}

/* Like the server, the caller has passed over that snapshot already. */
static void ignore_damage(const char *command CP_UNUSED, const struct err *e CP_UNUSED)
{
}

int last_write_read_contents(struct last_write *w, const char *wal_dir, const char *snap_dir,
                             const char *command, struct err *e)
{
    struct progress_line line;
    const struct copy_conf conf = {.io = &diskio_system,
                                   .from_wal = wal_dir,
                                   .from_snap = snap_dir,
                                   .damaged = ignore_damage,
                                   .command = command,
                                   .progress = &line};
    struct copying *read = NULL;

    progress_line_begin(&line, command);

    int rv = copy_read(&conf, &read, e);

    progress_line_clear(&line);
    if (rv != 0)
        return rv;

    struct copy_contents contents = copy_contents(read);

    w->has_contents = true;
    w->keys = contents.keys;
    w->wall_ns = contents.written_ns;
    w->founded_ns = contents.founded_ns;
    copy_free(read);
    return 0;
}

bool last_write_is_newer(const struct last_write *w, const struct last_write *other)
{
    return w->term != other->term ? w->term > other->term : w->entry > other->entry;
}

/* Clients soon write a few keys into a cluster that was founded by mistake, so its age tells more
 * than their number. */
void last_write_add(struct buf *out, const struct last_write *w)
{
    buf_printf(out, "last write %08" PRIu64 "-%012" PRIu64, w->term, w->entry);
    if (!w->has_contents)
        return;
    buf_lit(out, " at ");
    source_add_time(out, w->wall_ns);
    if (w->keys == 0)
        buf_lit(out, ", with NO KEYS");
    else
        buf_printf(out, ", with %" PRIu64 " key%s", w->keys, w->keys == 1 ? "" : "s");
    if (w->founded_ns != 0) {
        buf_lit(out, ", in a cluster that began empty at ");
        source_add_time(out, w->founded_ns);
    }
}

void last_write_print(const struct last_write *w)
{
    SCOPED(buf) line = {0};

    last_write_add(&line, w);
    puts(buf_cstr(&line));
}
