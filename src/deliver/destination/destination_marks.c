/* The marks of a destination on disk: see destination.h.
 *
 * The line has a fixed size within one sector, and is overwritten in place. That takes one sync,
 * and needs no free space when a change is undone. It is `# INDEX OLD_INODE UNDO RELOAD_DUE`. */
#include "base/num.h"
#include "deliver/destination/destination_priv.h"

#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

enum { DIGITS = 20, AT_INDEX = 2, AT_INODE = 23, AT_UNDO = 40, AT_RELOAD = 42, MARKS_BYTES = 44 };

static void print_marks(struct destination_marks marks, char line[MARKS_BYTES + 1])
{
    snprintf(line, MARKS_BYTES + 1, "# %020" PRIu64 " %016" PRIx64 " %c %d\n", marks.index,
             marks.old_inode, (char)marks.undo, marks.reload_due);
}

int destination_write_marks(struct destination *d, struct destination_marks marks, struct err *e)
{
    char line[MARKS_BYTES + 1];

    print_marks(marks, line);
    errno = ENOSPC; /* for a short write */
    if (pwrite(d->marks_file, line, MARKS_BYTES, 0) != MARKS_BYTES || fdatasync(d->marks_file) != 0)
        return err_sys(e, errno, "write %s", d->marks_path.ptr);
    d->marks = marks;
    return 0;
}

int destination_mark(struct destination *d, struct destination_marks marks, struct err *e)
{
    bool is_same = marks.index == d->marks.index && marks.reload_due == d->marks.reload_due &&
                   marks.undo == d->marks.undo && marks.old_inode == d->marks.old_inode;

    return is_same ? 0 : destination_write_marks(d, marks, e);
}

int destination_mark_reload(struct destination *d, bool is_due, struct err *e)
{
    struct destination_marks marks = d->marks;

    marks.reload_due = is_due;
    return destination_mark(d, marks, e);
}

int destination_mark_undo(struct destination *d, enum destination_undo undo, uint64_t old_inode,
                          struct err *e)
{
    struct destination_marks marks = d->marks;

    marks.undo = undo;
    marks.old_inode = old_inode;
    return destination_mark(d, marks, e);
}

static bool parse_marks(const char *line, struct destination_marks *out)
{
    static const char undos[] = {DESTINATION_NO_UNDO, DESTINATION_REMOVE, DESTINATION_RENAME,
                                 DESTINATION_EXCHANGE, DESTINATION_MIRROR};
    char printed[MARKS_BYTES + 1];

    *out = (struct destination_marks){.index = strtoull(line + AT_INDEX, NULL, 10),
                                      .old_inode = strtoull(line + AT_INODE, NULL, 16),
                                      .undo = (enum destination_undo)line[AT_UNDO],
                                      .reload_due = line[AT_RELOAD] == '1'};
    print_marks(*out, printed);
    return strcmp(line, printed) == 0 && memchr(undos, line[AT_UNDO], sizeof(undos)) != NULL;
}

/* Earlier versions wrote `INDEX INODE RELOAD_DUE`, with the inode of unchecked content, or 0. */
static bool parse_first_marks(const char *line, const struct destination_places *now,
                              struct destination_marks *out)
{
    uint64_t unchecked;

    *out = (struct destination_marks){.undo = DESTINATION_NO_UNDO};
    if (!num_u64(span_make(line, DIGITS), &out->index) ||
        !num_u64(span_make(line + DIGITS + 1, DIGITS), &unchecked) ||
        !num_bool(span_make(line + AT_RELOAD, 1), &out->reload_due))
        return false;
    if (unchecked != 0 && now->old.stx_mode != 0) {
        out->undo = DESTINATION_RENAME;
    } else if (unchecked != 0 && unchecked == now->in_place.stx_ino) {
        out->undo = now->staged.stx_mode != 0 ? DESTINATION_EXCHANGE : DESTINATION_REMOVE;
        out->old_inode = now->staged.stx_ino;
    }
    return true;
}

int destination_read_marks(struct destination *d, struct err *e)
{
    char line[MARKS_BYTES + 2] = "";
    ssize_t bytes = pread(d->marks_file, line, MARKS_BYTES + 1, 0);
    struct destination_marks marks;
    struct destination_places now;

    d->marks.undo = DESTINATION_NO_UNDO;
    if (bytes <= 0)
        return bytes == 0 ? 0 : err_sys(e, errno, "read %s", d->marks_path.ptr);
    if (bytes == MARKS_BYTES && parse_marks(line, &d->marks))
        return 0;
    if (destination_look(d, &now, e) != 0)
        return e->code;
    if (bytes == MARKS_BYTES && parse_first_marks(line, &now, &marks))
        return destination_write_marks(d, marks, e);
    return err_set(e, ERR_MALFORMED,
                   "%s is damaged; remove it, and check the files before you reload the service",
                   d->marks_path.ptr);
}
