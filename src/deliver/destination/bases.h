/* The base of a path is what its key was when pull last delivered it. An edit by hand is made on
 * that base, and lasts as long as it does. The file `delivered` in the state has all bases.
 *
 * A set of bases is a JSON object with a member for each path. That of the destination is "". */
#pragma once

#include "deliver/destination/destination.h"

/* It is zeroed for a path that pull has not delivered. */
struct base {
    uint64_t sum;    /* destination_sum of the bytes; 0 for a directory */
    uint64_t rest;   /* a hash of the permissions that are asked for, or of a directory's keys */
    uint64_t index;  /* of the round that has brought these two; 0 if that was a trial */
    mode_t writable; /* the permissions to write of group and others that the file may have */
};

#define BASE_WRITE_BITS ((mode_t)(S_IWGRP | S_IWOTH))
#define BASE_RELEASED   2 /* as `rest`, it equals that of no content */

/* The base that the path would get from `files`, but without `writable`. */
struct base base_of(const struct destination *d, const struct files *files, const char *path);
bool base_is_none(struct base base);
/* Whether the key is the same. */
bool base_is_same(struct base a, struct base b);
/* Appends a path with its base, for a state file. */
void base_encode(struct buf *out, const char *path, struct base base);
/* Sets `path`, with a NUL. */
struct base base_decode(struct reader *r, struct buf *path);

struct base bases_get(const json_t *bases, const char *path);
void bases_set(json_t *bases, const char *path, struct base base);
/* Adds the stored ones. A damaged file has none, so edits are then replaced, after a copy. */
int bases_read(const struct destination *d, json_t *out, struct err *e) CP_MUST_CHECK;
/* Writes nothing if they are the same. */
int bases_store(const struct destination *d, json_t *bases, struct err *e) CP_MUST_CHECK;
