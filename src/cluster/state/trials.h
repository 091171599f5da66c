/* The rules of trials. A trial is a transaction that is kept instead of written, while some
 * machines try it. Nothing here changes a key: whoever started it sends the plain transaction when
 * all have passed.
 *
 * A trial is live while the conditions of its transaction hold. One of them is the tree index of
 * its key, so any write there overtakes it. Writes do nothing for that: the conditions are tested
 * whenever somebody asks. An overtaken trial is offered to nobody and blocks no other. It stays in
 * the table until it ends or expires, so that its owner can learn why it failed.
 *
 * Engine thread only. */
#pragma once

#include "data/store/store.h"
#include "data/store/trial_table.h"
#include "data/watch/hub.h"

/* All trials, for another thread. */
struct trial_list {
    struct trial_table table; /* needs trial_table_fini */
    bool is_live[LIMIT_TRIALS];
};

/* Whether `op` can be done: V2_OK, or the refusal with its cause appended. Changes nothing.
 * `*found` is the trial that it is about. For a start, that is NULL unless the start is repeated.
 */
enum v2_code trials_judge(struct store *store, const struct trial_op *op,
                          struct trial_record **found, struct buf *cause);
/* Adds the trial of a start that was found possible. Its id is the index of the store. */
struct trial_record *trials_start(struct store *store, const struct trial_op *op, int64_t wall_ns);
/* Does the rest of any operation that was found possible. */
void trials_apply(struct trial_table *t, struct trial_record *r, const struct trial_op *op,
                  uint64_t clock_ns, struct hub *hub);
/* Removes the trials that are due on the lease clock. */
void trials_expire(struct trial_table *t, uint64_t clock_ns);
/* Tells the watches of the chosen machines. */
void trials_announce(const struct trial_record *r, struct hub *hub);
void trials_list(struct store *store, struct trial_list *out);
