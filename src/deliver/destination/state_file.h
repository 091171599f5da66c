/* Files in the state directory of a destination, for any bytes.
 *
 * A service may read all that is below a directory, as Apache does with `Include conf.d/`. So such
 * a file consists of comments: lines of # and base64. */
#pragma once

#include "base/buf.h"
#include "base/err.h"
#include "base/reader.h"

/* The open directory, and its path for messages. */
struct state_dir {
    int fd;
    const char *path;
};

/* Replaces the file durably. Only we can read it. */
int state_file_write(struct state_dir dir, const char *name, struct span bytes,
                     struct err *e) CP_MUST_CHECK;
/* The same, but it writes nothing if the file has these bytes. */
int state_file_update(struct state_dir dir, const char *name, struct span bytes,
                      struct err *e) CP_MUST_CHECK;
/* A file that is missing already is fine. */
int state_file_remove(struct state_dir dir, const char *name, struct err *e) CP_MUST_CHECK;
/* False only if the file is known to be missing. */
bool state_file_may_exist(struct state_dir dir, const char *name);
/* Appends the bytes. Fails with -ENOENT if the file is missing, and with ERR_MALFORMED if it is in
 * another format; `out` then has the file as it is. */
int state_file_read(struct state_dir dir, const char *name, struct buf *out,
                    struct err *e) CP_MUST_CHECK;
/* For a file that pull can do without: `out` stays empty if it is missing or damaged. */
int state_file_read_or_empty(struct state_dir dir, const char *name, struct buf *out,
                             struct err *e) CP_MUST_CHECK;

/* For files that are a sequence of numbers of eight bytes, and of texts with their length in front.
 * A number above `max` reads as 0, and marks the reader as wrong. */
void state_file_add_number(struct buf *out, uint64_t number);
void state_file_add_text(struct buf *out, struct span text);
uint64_t state_file_take_number(struct reader *r, uint64_t max);
struct span state_file_take_text(struct reader *r);
/* Fails with ERR_MALFORMED unless the whole file was read, and nothing was wrong. */
int state_file_check_end(const struct reader *r, struct state_dir dir, const char *name,
                         struct err *e) CP_MUST_CHECK;
