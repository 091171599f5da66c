/* index_gap: how far the index jumps when some of the newest data may be lost, so that no index is
 * used twice. */
#pragma once

#include <stdint.h>

#define INDEX_GAP UINT64_C(100000000)
