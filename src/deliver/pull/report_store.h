/* Keeps the report of one pull in its key.
 *
 * A request that timed out can still be carried out later. So each write depends on the key's
 * modifiedIndex, and a late one fails. The right to write the key is enough. Only with COPSE_FENCE
 * does that condition need the right to read it; without that right, the next heartbeat repairs
 * what a late write has done.
 *
 * The same condition shows when another pull writes this key. Each of the two then stores its
 * reports as failed, until the other has missed three heartbeats. */
#pragma once

#include "base/err.h"
#include "cli/common/session.h"

#define REPORT_STORE_TWO_WRITERS                                                                   \
    "another running pull writes this report too; give each service and machine its own --report"

/* Set the first three fields, and zero the rest. */
struct report_store {
    struct session *session; /* open; its time limits hold */
    const char *key;
    uint64_t heartbeat_ms; /* of a pull --watch, whose report gets REPORT_TTL_S; else 0 */

    struct buf text; /* the newest report */
    bool is_stored;  /* the key had `text` at `index` */
    enum { REPORT_INDEX_UNKNOWN, REPORT_INDEX_KNOWN, REPORT_INDEX_FORBIDDEN } knowledge;
    uint64_t index;     /* modifiedIndex of the key; 0 if it is missing */
    uint64_t own_index; /* of the last write, unless a later one may have been carried out; or 0 */
    uint64_t suspicion_end_ms, rival_end_ms; /* after one foreign write; after one of a pull */
    bool has_rival;                          /* the stored report says so */
};

/* Stores `text`, from report_write. Returns 0 only once the servers have it. If it is stored
 * already, this is a heartbeat. */
int report_store_put(struct report_store *store, struct span text, struct err *e) CP_MUST_CHECK;
/* Shows that the machine is alive, without waking a watcher. If the key does not have the newest
 * report, also after a failed put, this writes it again. Does nothing before the first put. */
int report_store_heartbeat(struct report_store *store, struct err *e) CP_MUST_CHECK;
void report_store_fini(struct report_store *store);
