/* past_kind: what a kept change was, as far as a later rollback must know. From feature level 6 on,
 * each change of a transaction records that, so that the words of its message decide nothing. */
#pragma once

#include "base/span.h"

struct txn; /* see data/store/txn.h */

enum past_kind {
    PAST_KIND_UNRECORDED, /* of a change outside a transaction, or below feature level 6 */
    PAST_KIND_WRITE,
    PAST_KIND_ROLLBACK,
    PAST_KIND_MOVE,
    PAST_KINDS
};

/* A move is a transaction that depends on two trees, writes to one, and ends by deleting the other.
 * So it does not matter which client has sent it. */
enum past_kind past_kind_of_txn(const struct txn *t);
/* Never returns PAST_KIND_UNRECORDED. Below feature level 6, only the MESSAGE of a change tells. */
enum past_kind past_kind_of_change(unsigned recorded, struct span message);
/* For a recorded kind. */
const char *past_kind_name(enum past_kind kind);
