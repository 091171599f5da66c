/* load: the lines of dump.h back into a store and what belongs to it. Takes the bytes in pieces of
 * any size. Nothing in them can do harm: what is not exactly as dump writes it is refused, naming
 * line and byte. */
#pragma once

#include "base/err.h"
#include "data/codec/dump.h"
#include "data/codec/lines.h"
#include "data/store/store.h"

#define LOAD_LINE_MAX LIMIT_LINE_BYTES

struct load_result {
    struct dump_head head; /* one reference of each member's published bytes */
    struct store *store;
    struct event **events; /* ascending by index; one reference each */
    size_t n_events;
    struct lines_sums sums; /* of the last line */
    bool has_auth;          /* authentication is enabled; also set by a check */
};
/* Frees what is not NULL; a zeroed struct is fine. */
void load_result_fini(struct load_result *r);

struct load;
struct load *load_new(void);
/* One that keeps nothing: it refuses what the other does, with little memory. What load_finish
 * gives holds the head and the counts, no store and no events. */
struct load *load_new_check(void);
/* NULL is fine. */
void load_free(struct load *l);
/* 0; ERR_CORRUPT; ERR_VERSION: another format, or a kind of line that this one does not know. After
 * an error, the same again. */
int load_feed(struct load *l, struct span bytes, struct err *e) CP_MUST_CHECK;
/* Once all is fed: gives what was loaded; or an error, ERR_CORRUPT also when the end is missing.
 * Only load_free will do afterwards. */
int load_finish(struct load *l, struct load_result *out, struct err *e) CP_MUST_CHECK;
/* As load_finish, for a caller that only wants to know whether the bytes can be loaded. */
int load_finish_check(struct load *l, struct err *e) CP_MUST_CHECK;
/* Reads the cluster and the index from the first LOAD_PEEK_BYTES of a snapshot, also of one in a
 * later format. Returns false if they are not the start of a snapshot. */
#define LOAD_PEEK_BYTES 128
bool load_peek_origin(struct span start, uint64_t *cluster_id, uint64_t *index);
/* Appends the last line as it would have to come next. For tests. */
void load_seal(const struct load *l, struct buf *out);
