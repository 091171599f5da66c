#pragma once

#include "data/store/read.h"
#include "data/store/store.h"
#include "test.h"

#define NOW INT64_C(1790000000000000000) /* a time in 2026 */

/* A set of PATH to VALUE, without a TTL; gives the index. */
uint64_t put(struct store *s, const char *path, const char *value);
enum v2_code run(struct store *s, struct store_op op, struct store_result *out);
