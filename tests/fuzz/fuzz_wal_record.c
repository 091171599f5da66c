/* The records of a segment, searched at every eighth byte as after damage. A record that is
 * accepted is written back with the same content. No fuzzer guesses a checksum, so each record is
 * verified with the salt that fits it. */
#include "fuzz.h"
#include "storage/disk/record.h"

#include <string.h>

static void check_written_back(const uint8_t *bytes, const struct record_head *head, uint32_t salt)
{
    struct wal_record record;
    struct record_head again;
    struct buf written = {0};

    record_decode(bytes, &record);

    size_t length = record_encode(&written, &record);
    uint8_t *copy = (uint8_t *)written.ptr;

    CP_ASSERT(length == record_encoded_bytes(bytes));
    record_seal(copy, salt, head->prev, head->batch, head->at);
    CP_ASSERT(record_verify(copy, length, head->at, salt, &again));
    CP_ASSERT(again.type == head->type && again.size == head->size);
    CP_ASSERT(again.prev == head->prev && again.batch == head->batch);
    CP_ASSERT(head->type != WAL_ENTRY || again.kind == head->kind);
    CP_ASSERT(memcmp(copy + RECORD_HEAD_BYTES, bytes + RECORD_HEAD_BYTES, head->size) == 0);

    /* A record that is cut off, or in which a bit has changed, is refused. */
    CP_ASSERT(!record_verify(copy, length - 1, head->at, salt, &again));
    copy[salt % length] ^= 1;
    CP_ASSERT(!record_verify(copy, length, head->at, salt, &again));
    buf_fini(&written);
}

int LLVMFuzzerTestOneInput(const uint8_t *bytes, size_t n)
{
    for (size_t i = 0; i < n; i += 8) {
        uint64_t at = SEGMENT_HEAD_BYTES + i;
        struct record_head head;
        uint32_t salt = 0;
        bool has_salt = record_find_salt(bytes + i, n - i, at, &salt);

        CP_ASSERT(!record_verify(bytes + i, n - i, at, salt ^ 1, &head));
        CP_ASSERT(record_verify(bytes + i, n - i, at, salt, &head) == has_salt);
        if (has_salt)
            check_written_back(bytes + i, &head, salt);
    }
    return 0;
}
