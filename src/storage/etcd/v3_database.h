/* Looks into member/snap/db, the bbolt file in which etcd 3 keeps its v3 keys. */
#pragma once

#include "base/span.h"

/* Returns true if `file` holds a revision of any key, even of a deleted one. Any bytes are safe,
 * and a damaged file counts as empty. */
bool v3_database_has_keys(struct span file);
