/* mapped_file: a whole file as bytes in memory that the system can take back at any time. */
#pragma once

#include "base/err.h"
#include "base/span.h"

struct mapped_file {
    struct span bytes;
    size_t used; /* of them: behind the last one that is not zero */
};

/* Reads through the file once, so that a failing disk is an error here and no signal later. */
int mapped_file_open(struct mapped_file *f, const char *path, struct err *e) CP_MUST_CHECK;
/* Gives back the memory of the bytes before AT, which must lie within them. They stay readable. */
void mapped_file_passed(const struct mapped_file *f, const char *at);
/* A zeroed one is fine. */
void mapped_file_close(struct mapped_file *f);
