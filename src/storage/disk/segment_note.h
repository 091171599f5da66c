/* An empty file beside each segment, which shows that the segment has existed. Without it, a log
 * that has lost its newest segment would look complete.
 *
 * The note's name has the segment's sequence, and the checksum with which the log ended before that
 * segment. It counts only while the log ends with that checksum, so notes that are left from
 * another log are harmless. All is in the name, and in the log's own directory, because a copy of a
 * running server lists a directory first and reads its files later: the content of a file, or
 * another directory, could be newer than the copied log.
 *
 * A missing note refuses nothing. So notes are not synced, and failures are ignored. */
#pragma once

#include "storage/disk/file_names.h"

#define SEGMENT_NOTE_SUFFIX ".seq"

/* Call this only once the segment's own name is durable. */
void segment_note_make(const struct diskio *io, const char *dir, uint64_t sequence,
                       uint32_t checksum_before);
/* Removes the notes up to and including that sequence. */
void segment_note_purge(const struct diskio *io, const char *dir, uint64_t last_sequence);
/* Whether a file of this name is a note. Notes alone do not make a directory count as used. */
bool segment_note_is_name(const char *name);
