/* Keeps the report of one pull in its key.
 *
 * A request that timed out can still be carried out later. So each write depends on the key's
 * modifiedIndex, and a late one fails. The right to write the key is enough. Only with COPSE_FENCE
 * does that condition need the right to read it; without that right, the next heartbeat repairs
 * what a late write has done. */
#pragma once

#include "base/err.h"
#include "cli/common/session.h"

/* Set the first three fields, and zero the rest. */
struct report_store {
    struct session *session; /* open; its time limits hold */
    const char *key;
    bool has_heartbeat; /* of a pull --watch: the report gets REPORT_TTL_S */

    struct buf text; /* the newest report */
    bool is_stored;  /* the key had `text` at `index` */
    enum { REPORT_INDEX_UNKNOWN, REPORT_INDEX_KNOWN, REPORT_INDEX_FORBIDDEN } knowledge;
    uint64_t index; /* modifiedIndex of the key; 0 if it is missing */
};

/* Stores `text`, from report_write. Returns 0 only once the servers have it. If it is stored
 * already, this is a heartbeat. */
int report_store_put(struct report_store *store, struct span text, struct err *e) CP_MUST_CHECK;
/* Shows that the machine is alive, without waking a watcher. If the key does not have the newest
 * report, also after a failed put, this writes it again. Does nothing before the first put. */
int report_store_heartbeat(struct report_store *store, struct err *e) CP_MUST_CHECK;
void report_store_fini(struct report_store *store);
