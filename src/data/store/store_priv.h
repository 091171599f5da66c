/* What the files of this folder know of the store. */
#pragma once

#include "base/buf.h"
#include "data/store/draft.h"
#include "data/store/history/past_keep.h"
#include "data/store/lease_table.h"
#include "data/store/pins.h"
#include "data/store/store.h"
#include "data/store/trial_table.h"

struct store {
    struct draft draft;
    struct pins pins;
    struct lease_table leases;
    struct trial_table trials;
    struct past_keeper keeper;
    uint64_t accounts_bytes; /* their footprint */
    bool unloaded;           /* see store_unload */
    struct buf path, cause;  /* what the last result shows */
};
