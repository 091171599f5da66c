/* segment: files of the log by name, and making one. Private to disk. */
#pragma once

#include "storage/disk/file_names.h"
#include "storage/disk/record.h"

/* A segment that is written to. */
struct segment {
    int fd;
    char *path; /* owned */
    uint64_t sequence;
    uint32_t salt;
    uint32_t checksum_before; /* of a new one: the last checksum of the previous segment */
    uint32_t prev;  /* checksum of the last record, or of the head */
    uint64_t at;    /* where the next record goes */
    uint64_t bytes; /* what it was made with */
    bool temporary; /* still under its temporary name */
    /* To be written before anything else, at OWED_AT: the head of a new one, or what a start found
     * no room for. */
    struct buf owed; /* owned */
    uint64_t owed_at;
};

/* Its name is a file_name of its sequence and its first index, or "<sequence>.tmp". These return a
 * path (mem_free). */
#define SEGMENT_SUFFIX ".wal"
char *segment_path(const char *dir, uint64_t sequence, uint64_t first_index);
char *segment_temporary_path(const char *dir, uint64_t sequence);
bool segment_is_temporary(const char *name);

/* Returns the size for a new segment SEQUENCE. The first is short, so that a member starts at once.
 * Each next one is twice as long, up to FULL, so that a small log needs few zeros written ahead. */
uint64_t segment_bytes(uint64_t full, uint64_t sequence);
/* How soon one that is being made will be needed. Any thread. */
struct segment_haste {
    atomic_bool stop; /* it is not needed any more */
    atomic_uint due;  /* so much of it should be there by now, in SEGMENT_DUE_ALL-ths */
};
#define SEGMENT_DUE_ALL 256u

/* Makes the file of SEQUENCE under its temporary name with BYTES of durable zeros: with rests as
 * long as more of it is there than is due, else (and where HASTE is NULL) as fast as it can. Gives
 * a descriptor or -errno; -ECANCELED once it is to stop. Leaves no file behind on failure. */
int segment_make(const struct diskio *io, const char *dir, uint64_t sequence, uint64_t bytes,
                 const struct segment_haste *haste);
/* S is a made file: gives it its head, which the first segment_write writes. */
void segment_begin(struct segment *s, struct segment_head *head);
/* Writes what is owed, and the N bytes that end where the records of S end now. 0 or -errno, also
 * of the next two; where there is no room, all three can be called again. */
int segment_write(const struct diskio *io, const struct segment *s, const void *bytes, size_t n);
/* Makes it durable. After a failure it has to be written again. */
int segment_sync(const struct diskio *io, struct segment *s);
/* Gives the file its lasting name, durably, and then its note. All that was written to it must be
 * durable. */
int segment_publish(const struct diskio *io, const char *dir, struct segment *s,
                    uint64_t first_index);
/* All of that for the first segment of a new log, S->bytes long: it is there, durable, with HEAD
 * and no record. 0 or an error; S is to be closed and freed all the same. */
int segment_make_first(const struct diskio *io, const char *dir, struct segment *s,
                       struct segment_head *head, struct err *e) CP_MUST_CHECK;
void segment_fini(struct segment *s);
