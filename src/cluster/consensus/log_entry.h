/* log_entry: one entry of the replicated log, as the engine and consensus share it. */
#pragma once

#include "base/blob.h"

#include <stdint.h>

enum entry_type {
    ENTRY_COMMAND = 1, /* data/codec/command.h */
    ENTRY_BARRIER = 2, /* commits the entries before it; empty, or consensus_leadership_id */
    ENTRY_CHANGE = 3,  /* a configuration, encoded by consensus */
};

struct log_entry {
    uint64_t term;
    enum entry_type type;
    struct blob *payload; /* counted */
};

#define ENTRY_OVERHEAD_BYTES 128 /* in memory, beside the payload */

/* The memory that an entry with this payload takes. */
static inline uint64_t log_entry_bytes(const struct blob *payload)
{
    return payload->len + ENTRY_OVERHEAD_BYTES;
}
