/* log_cache: the entries that the core may still ask for, from base + 1 to last, with the log
 * sequence number of each. They stand in pages, found through a ring of pointers, so look-ups are
 * one step and no change is large, however many entries there are: a longer log takes a page more,
 * and those that are trimmed are freed a few at a time.
 *
 *      kept+1            base        base+1                      last
 *      … to be freed …   (term)   [ term type lsn payload ] … [ … ]
 *
 * Knows nothing of libraft. */
#pragma once

#include "cluster/consensus/log_entry.h"

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

struct cached_entry {
    struct log_entry entry;
    uint64_t lsn; /* 0: was durable at start */
    uint64_t bytes_before; /* `bytes` of the cache when it was pushed */
};

struct log_cache {
    struct cached_entry **pages; /* NULL where no entry is */
    uint64_t room;               /* of pages: 0 or a power of two */
    uint64_t kept;               /* up to base they wait for log_cache_reclaim */
    uint64_t base, base_term;
    uint64_t last;
    uint64_t bytes; /* log_entry_bytes of all up to last, trimmed ones too */
};

/* Empty, the next entry is BASE + 1. */
void log_cache_init(struct log_cache *l, uint64_t base, uint64_t base_term);
void log_cache_fini(struct log_cache *l);
/* Drops everything. */
void log_cache_reset(struct log_cache *l, uint64_t base, uint64_t base_term);
/* Appends at last + 1; shares the payload. */
void log_cache_push(struct log_cache *l, const struct log_entry *e, uint64_t lsn);
/* Drops INDEX and all behind it. */
void log_cache_truncate(struct log_cache *l, uint64_t index);
/* Drops all before FIRST, base becomes FIRST - 1. FIRST at most last + 1. Their memory is given
 * back by log_cache_reclaim. */
void log_cache_trim(struct log_cache *l, uint64_t first);
/* Frees up to N of what was trimmed; true when there is more. */
bool log_cache_reclaim(struct log_cache *l, unsigned n);
/* NULL when INDEX is not held. Valid until the next change. */
const struct cached_entry *log_cache_get(const struct log_cache *l, uint64_t index);
/* The memory of the entries after INDEX that are held. */
uint64_t log_cache_bytes_after(const struct log_cache *l, uint64_t index);
/* Term of INDEX, base included; 0 when unknown. */
uint64_t log_cache_term(const struct log_cache *l, uint64_t index);
