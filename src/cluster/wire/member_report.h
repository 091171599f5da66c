/* What a member tells the others about itself. */
#pragma once

#include <stdbool.h>
#include <stdint.h>

#define REPORT_UNKNOWN       UINT64_MAX
#define REPORT_VERSION_BYTES 30

/* Why a member that runs cannot do its part. */
enum member_trouble {
    TROUBLE_DISK_HANGS = 1,
    TROUBLE_LOG_GONE = 2,       /* its files were deleted or replaced; log_full is set too */
    TROUBLE_OTHER_HISTORY = 4,  /* it has applied entries that the leader does not have */
    TROUBLE_OTHER_FOUNDING = 8, /* most members refuse it for its founding id */
    TROUBLE_OTHER_DATA = TROUBLE_OTHER_HISTORY | TROUBLE_OTHER_FOUNDING,
};

struct member_report {
    char version[REPORT_VERSION_BYTES]; /* of copse; ends with NUL */
    uint64_t applied_index;
    uint64_t memory_bytes; /* resident, or REPORT_UNKNOWN */
    uint64_t memory_limit_bytes;
    uint64_t data_bytes;
    uint64_t data_limit_bytes; /* writes that would grow the data beyond it are refused */
    uint64_t disk_free_bytes;  /* or REPORT_UNKNOWN */
    int64_t certificate_end_s; /* since 1970, or 0: see secure_reported_end_s */
    bool log_full;
    bool memory_exhausted; /* the data must not grow, even below its limit */
    uint8_t troubles;      /* bits of enum member_trouble */
};

/* Why a write was refused: the figures of the member with the least room. */
struct memory_shortage {
    uint64_t member, memory_limit_bytes;
    uint64_t data_bytes, data_limit_bytes;
    uint64_t needed_bytes; /* by the write */
};
