/* dump_leases: the lines of leases in a snapshot, both ways. For dump.c and load.c. */
#pragma once

#include "base/err.h"
#include "data/codec/dump.h"
#include "data/codec/lines.h"

void dump_write_lease(struct buf *b, struct lease_view l);
/* Adds the lease of a line to T, whose last one LAST_CREATED has made. False with L->want set. */
bool dump_read_lease(struct line *l, const struct dump_head *head, uint64_t *last_created,
                     struct lease_table *t);
