/* snap: snapshots in memory, for the tests of dump and load. */
#pragma once

#include "data/codec/dump.h"
#include "data/codec/load.h"

/* Random trees, and how far apart the bits are that are turned. A sanitizer slows one thread down
 * tenfold: there a tree of each size, and a bit of each byte. */
#if defined(__SANITIZE_THREAD__) || defined(__SANITIZE_ADDRESS__)
enum { SNAP_TREES = 7, SNAP_BIT_STEP = 8 };
#else
enum { SNAP_TREES = 40, SNAP_BIT_STEP = 1 };
#endif

/* Publishes S and appends its snapshot, in pieces of about PIECE bytes. */
void snap_dump(struct store *s, const struct dump_head *head, struct event *const *events, size_t n,
               size_t piece, struct buf *out);
/* The snapshot of what was loaded. */
void snap_again(const struct load_result *r, struct buf *out);
/* Feeds BYTES in pieces of PIECE bytes (0: whole) and finishes. */
int snap_load(struct span bytes, size_t piece, struct load_result *out, struct err *e);
/* Lines without their end: seals them first, as far as they can be read. */
int snap_load_open(struct span lines, struct load_result *out, struct err *e);
