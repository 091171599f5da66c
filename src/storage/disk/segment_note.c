#include "storage/disk/segment_note.h"

#include "base/mem.h"

#include <fcntl.h>

void segment_note_make(const struct diskio *io, const char *dir, uint64_t sequence,
                       uint32_t checksum_before)
{
    struct file_name name = {sequence, checksum_before};
    char *path = file_name_path(dir, name, SEGMENT_NOTE_SUFFIX);
    int fd = io->open(io->ctx, path, O_WRONLY | O_CREAT | O_EXCL, 0600);

    if (fd >= 0)
        (void)io->close(io->ctx, fd);
    mem_free(path);
}

void segment_note_purge(const struct diskio *io, const char *dir, uint64_t last_sequence)
{
    struct file_names notes;
    int rv = file_names_read(&notes, io, dir, SEGMENT_NOTE_SUFFIX);

    for (size_t i = 0; rv == 0 && i < notes.n && notes.v[i].first <= last_sequence; i++) {
        char *path = file_name_path(dir, notes.v[i], SEGMENT_NOTE_SUFFIX);

        (void)io->unlink(io->ctx, path);
        mem_free(path);
    }
    mem_free(notes.v);
}

bool segment_note_is_name(const char *name)
{
    struct file_name numbers;

    return file_name_parse(name, SEGMENT_NOTE_SUFFIX, &numbers);
}
