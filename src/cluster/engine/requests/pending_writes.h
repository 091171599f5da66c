/* pending_writes: the writes that were submitted and not yet answered, found by their request
 * number. Engine thread only. Numbers are given in order and deadlines rise with them, so the table
 * is a ring and the oldest is due first. Only a write that was held back before it came here can be
 * due earlier; it is searched for when its time is up. */
#pragma once

#include "cluster/engine/common/mail.h"

struct pending_writes {
    struct proposal **slot; /* ring of cap; request r stands at r % cap */
    size_t cap;             /* power of two */
    uint64_t oldest, next;  /* requests oldest ≤ r < next may be there */
    uint64_t waits;         /* that many are */
    uint64_t latest_ns;     /* the latest deadline so far */
    uint64_t search_ns;     /* no write that was held back is due before this */
};

/* FIRST: the first number; drawn at random, so that entries of an earlier run of this member match
 * nothing. */
void pending_writes_init(struct pending_writes *w, uint64_t first);
void pending_writes_fini(struct pending_writes *w);
/* Keeps P until it is taken; returns its number. */
uint64_t pending_writes_add(struct pending_writes *w, struct proposal *p);
/* The proposal of that number, which stays; or NULL. */
struct proposal *pending_writes_get(const struct pending_writes *w, uint64_t request);
/* Gives the proposal of that number, or NULL. */
struct proposal *pending_writes_take(struct pending_writes *w, uint64_t request);
/* Gives one whose deadline is not after NOW_NS, the oldest first; or NULL. */
struct proposal *pending_writes_expired(struct pending_writes *w, uint64_t now_ns);
/* When to ask pending_writes_expired next, or UINT64_MAX. */
uint64_t pending_writes_deadline_ns(struct pending_writes *w);
