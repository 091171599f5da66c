#include "storage/disk/time_note.h"

#include "base/buf.h"

#include <fcntl.h>
#include <inttypes.h>
#include <stdio.h>

/* Always of the same length, so that a new note takes the place of the old one. */
#define NOTE_FORMAT "%016" PRIx64 " %+020" PRId64 " %+020" PRId64 " %d\n"
#define NOTE_BYTES  61

static bool parse(const char *text, struct time_note *note)
{
    int end = 0, confirmed;
    bool whole = sscanf(text, "%16" SCNx64 " %20" SCNd64 " %20" SCNd64 " %1d%n", &note->boot_id,
                        &note->offset_ns, &note->at_ns, &confirmed, &end) == 4 &&
                 end == NOTE_BYTES - 1 && text[end] == '\n';
    note->confirmed = whole && confirmed == 1;
    return whole;
}

static int read_note(const struct time_file *f, struct time_note *note)
{
    char text[NOTE_BYTES + 1] = "";
    ssize_t n = f->io->pread(f->io->ctx, f->fd, text, NOTE_BYTES, 0);
    if (n < 0)
        return (int)n;
    if (!parse(text, note))
        *note = (struct time_note){0};
    return 0;
}

int time_file_open(struct time_file *f, const struct diskio *io, const char *path,
                   struct time_note *note, struct err *e)
{
    *f = (struct time_file){.io = io};
    *note = (struct time_note){0};
    f->fd = io->open(io->ctx, path, O_RDWR | O_CREAT, 0600);
    int rv = f->fd < 0 ? f->fd : read_note(f, note);
    if (rv == 0)
        return 0;
    if (f->fd >= 0)
        time_file_close(f);
    f->io = NULL;
    return err_sys(e, -rv, "open %s", path);
}

void time_file_close(struct time_file *f)
{
    /* nothing is lost that a start needs */
    (void)f->io->close(f->io->ctx, f->fd);
    f->io = NULL;
}

int time_file_write(const struct time_file *f, const struct time_note *note)
{
    char text[NOTE_BYTES + 1];
    int n = snprintf(text, sizeof(text), NOTE_FORMAT, note->boot_id, note->offset_ns, note->at_ns,
                     note->confirmed);
    CP_ASSERT(n == NOTE_BYTES);
    return f->io->pwrite(f->io->ctx, f->fd, text, NOTE_BYTES, 0);
}
