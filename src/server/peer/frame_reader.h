/* frame_reader: cuts the bytes of a stream into frames. */
#pragma once

#include "cluster/wire/frame.h"

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

struct frame_reader {
    uint64_t from, to; /* which every frame must have */
    void (*give)(void *ctx, struct frame *f);
    void *ctx;
    /* The beginning of a frame whose end has not come yet. */
    char head[4];
    size_t have; /* bytes of it */
    size_t need; /* its length, 0: not known yet */
    char *part;  /* owned, NEED bytes */
};

/* Takes any number of bytes; 0, or why the stream must end: as frame_decode, -ENOMEM, ERR_FOREIGN
 * (of or for another member). Skips frames of a type that is not known. */
int frame_reader_feed(struct frame_reader *in, struct span bytes, struct err *e) CP_MUST_CHECK;
void frame_reader_fini(struct frame_reader *in);
