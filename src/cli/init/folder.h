/* The directory of copse init. Files are gathered first, and written when nothing else can fail.
 * Names are relative to the directory. */
#pragma once

#include "base/buf.h"
#include "base/err.h"

enum file_kind {
    FILE_PUBLIC,   /* new, and everybody may read it */
    FILE_SECRET,   /* new, with mode 600 */
    FILE_REPLACED, /* takes the place of a public one, in one step */
    FILE_REPLACED_SECRET,
    FOLDER_PUBLIC,
    FOLDER_SECRET,
    FILE_REMOVED,   /* removals are planned last, because they cannot be undone */
    FOLDER_REMOVED, /* if possible: it may be a link, a mount point, or hold a member's data */
};

struct folder {
    const char *path;
    int fd; /* locked against another init */
    bool is_created, is_empty;
    struct planned_file *files;
    size_t n;
};

/* Creates the directory if it is missing. Call folder_close also after a failure. */
int folder_open(struct folder *f, const char *path, struct err *e) CP_MUST_CHECK;
/* Removes the directory if it was created and is still empty. */
void folder_close(struct folder *f);
/* With the name "", asks for the subfolder itself. What cannot be examined counts as present. */
bool folder_has(const struct folder *f, const char *subfolder, const char *name);
/* Reads the text of SUBFOLDER/NAME. `subfolder` may be ".". */
int folder_read(const struct folder *f, const char *subfolder, const char *name, struct buf *out,
                struct err *e) CP_MUST_CHECK;
/* Appends the SHA-256 of the file's exact bytes in hexadecimal, or nothing if it cannot be read. */
void folder_checksum(const struct folder *f, const char *subfolder, const char *name,
                     struct buf *out);
/* Plans a file, or with the name "" the subfolder itself. Returns the buffer for its content,
 * which is valid until the next call. */
struct buf *folder_plan(struct folder *f, const char *subfolder, const char *name,
                        enum file_kind kind);
/* Writes all in the order planned. If a file cannot be written, it removes what it has created. */
int folder_write(const struct folder *f, struct err *e) CP_MUST_CHECK;
/* Appends the checksum that folder_checksum gives a file with these bytes. */
void folder_add_checksum(struct buf *out, struct span bytes);
