/* txn: a transaction as bytes, the body of COMMAND_TXN. Little endian:
 *   number of conditions, operations in `then` and in `otherwise` u8, has_otherwise u8
 *   of each condition: asks u8, exists u8, created u64, modified u64, lengths of key and value u32,
 *   key, value
 *   of each operation: verb u8, exist u8, flags u16, ttl_s u64, lengths of path, value and lease
 *   u32, path, value, lease */
#pragma once

#include "base/buf.h"
#include "data/store/txn.h"

void txn_pack(struct buf *out, const struct txn *t);
/* False: PACKED is no transaction that could be applied. OUT borrows from it. */
bool txn_unpack(struct span packed, struct txn *out);
/* The same, for whoever does not need it. */
bool txn_is_good(struct span packed);
