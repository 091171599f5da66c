/* A lineage says which leaderships have written a member's log, and how far the log is applied.
 *
 * In Raft, index and term identify an entry. That fails once a member has lost its data, because a
 * term can then be led twice. So each leadership also has a random id: the payload of its barrier.
 * lineage_guard.h has the rules that use this. Pure.
 *
 * Lost writes go unnoticed if:
 * - all members that had them were wiped or rolled back together, or removed by
 *   --force-new-cluster;
 * - the last member that has them crashed within a second of the writes, or lost its power within
 *   about half a minute;
 * - the leader changed LINEAGE_TERMS times while that member was away. */
#pragma once

#include "cluster/consensus/log_entry.h"

#include <stdbool.h>

#define LINEAGE_TERMS 32 /* older ones are forgotten */

struct lineage_term {
    uint64_t term;
    uint64_t first; /* its first known entry. It ends where the next term begins */
    uint64_t id;    /* 0: unknown */
};

/* Files and frames hold these numbers in this order. */
struct lineage {
    uint64_t applied;     /* also by an earlier process */
    uint64_t commit_term; /* every leader from this term on must have the applied entries */
    uint64_t n;
    struct lineage_term terms[LINEAGE_TERMS]; /* oldest first */
};

#define LINEAGE_NUMBERS (sizeof(struct lineage) / sizeof(uint64_t))

/* Returns false if the numbers are no lineage. */
bool lineage_from_numbers(struct lineage *out, const uint64_t numbers[LINEAGE_NUMBERS]);

/* 0 for an empty log. */
uint64_t lineage_last_term(const struct lineage *l);
/* Does nothing if that term is the last one already. */
void lineage_add_term(struct lineage *l, struct lineage_term term);
/* The entries replace the log from index `first` on. */
void lineage_append(struct lineage *l, uint64_t first, const struct log_entry *entries, size_t n);
/* The log now ends with a snapshot at this index and term. If `source` has that entry too, it
 * supplies the terms within the snapshot. */
void lineage_rebase(struct lineage *l, uint64_t index, uint64_t term, const struct lineage *source);

enum lineage_verdict { LINEAGE_UNKNOWN, LINEAGE_SAME, LINEAGE_DIFFERENT };

/* Compares the logs up to `index`. One term with two ids is a difference at any index. */
enum lineage_verdict lineage_compare(const struct lineage *a, const struct lineage *b,
                                     uint64_t index);
