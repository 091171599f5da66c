#include "cluster/engine/guards/lineage_note.h"

#include "base/crc32c.h"
#include "base/log.h"
#include "base/mem.h"
#include "base/num.h"

#include <endian.h>
#include <fcntl.h>

#define PAUSE_MS 200 /* between two writes */

struct note_file {
    uint64_t numbers[LINEAGE_NUMBERS];
    uint64_t checksum;
};

static uint64_t checksum_of(const struct note_file *file)
{
    return htole64(crc32c(0, file->numbers, sizeof(file->numbers)));
}

static void warn_of_failure(const struct lineage_note *note, int rv)
{
    if (rv < 0)
        log_seldom(LOG_WARN, "lineage.not_noted", LOG_S("dir", note->conf->dir->member),
                   LOG_S("error", err_text(rv)),
                   LOG_S("effect", "after a restart, this member may not notice lost writes"),
                   LOG_S("do", "check the space and the permissions"));
}

static bool read_note(const struct lineage_note *note, struct lineage *out)
{
    const struct diskio *io = note->conf->io;
    struct note_file file;
    if (note->fd < 0 || io->pread(io->ctx, note->fd, &file, sizeof(file), 0) != sizeof(file) ||
        file.checksum != checksum_of(&file))
        return false;
    for (size_t i = 0; i < LINEAGE_NUMBERS; i++)
        file.numbers[i] = le64toh(file.numbers[i]);
    return lineage_from_numbers(out, file.numbers);
}

static void write_note(struct job *job)
{
    struct lineage_note *note = CP_CONTAINER_OF(job, struct lineage_note, job);
    const struct diskio *io = note->conf->io;
    struct note_file file;
    memcpy(file.numbers, &note->content, sizeof(file.numbers));
    for (size_t i = 0; i < LINEAGE_NUMBERS; i++)
        file.numbers[i] = htole64(file.numbers[i]);
    file.checksum = checksum_of(&file);
    note->rv = io->pwrite(io->ctx, note->fd, &file, sizeof(file), 0);
    warn_of_failure(note, note->rv);
}

/* A leader applies entries before its own disk has them, so a note can be ahead of the log. */
static void combine(const struct log_entries *log, const struct lineage *noted, struct lineage *out)
{
    uint64_t base = log->end.base_index;
    lineage_rebase(out, base, log->end.base_term, noted);
    lineage_append(out, base + 1, log->entries, log->n);
    out->applied = num_max(base, num_min(noted->applied, base + log->n));
    out->commit_term = noted->applied >= base ? noted->commit_term : log->end.term;
}

void lineage_note_open(struct lineage_note *note, const struct log_entries *log,
                       struct lineage *out)
{
    const struct diskio *io = note->conf->io;
    if (note->conf->wire != NULL && note->conf->dir->member != NULL) {
        char *path = datadir_join(note->conf->dir->member, "lineage");
        note->fd = io->open(io->ctx, path, O_RDWR | O_CREAT, 0600);
        warn_of_failure(note, note->fd);
        mem_free(path);
    }
    if (read_note(note, &note->content)) {
        combine(log, &note->content, out);
        if (lineage_compare(out, &note->content, out->applied) == LINEAGE_SAME)
            return;
        /* The note describes another log, and must not seem to fit later. */
        warn_of_failure(note, io->truncate(io->ctx, note->fd, 0));
    }
    note->content = (struct lineage){.n = 0};
    combine(log, &note->content, out);
}

uint64_t lineage_note_deadline_ms(const struct lineage_note *note, const struct lineage *now)
{
    if (note->fd < 0 || note->due_ms == UINT64_MAX)
        return UINT64_MAX;
    return note->rv != 0 || note->content.applied != now->applied ? note->due_ms : UINT64_MAX;
}

void lineage_note_write(struct lineage_note *note, const struct lineage *now, uint64_t now_ms)
{
    note->content = *now;
    note->job = (struct job){.mail.kind = MAIL_NOTE, .run = write_note};
    note->due_ms = UINT64_MAX;
    int rv = job_start(note->jobs, &note->job);
    if (rv == 0)
        return;
    note->rv = rv;
    note->due_ms = now_ms + PAUSE_MS;
    warn_of_failure(note, rv);
}

void lineage_note_ended(struct lineage_note *note, uint64_t now_ms)
{
    job_join(&note->job);
    note->due_ms = now_ms + PAUSE_MS;
}

void lineage_note_close(struct lineage_note *note, const struct lineage *now)
{
    const struct diskio *io = note->conf->io;
    if (note->fd < 0)
        return;
    if (note->due_ms == UINT64_MAX)
        lineage_note_ended(note, 0);
    if (lineage_note_deadline_ms(note, now) != UINT64_MAX) {
        note->content = *now;
        write_note(&note->job);
    }
    warn_of_failure(note, io->close(io->ctx, note->fd));
    note->fd = -1;
}
