/* The head of a segment: one that is accepted is written back the same, and its records lead to
 * the state that it names. No fuzzer guesses a checksum, so each input is also tried with the
 * right one. */
#include "base/crc32c.h"
#include "fuzz.h"
#include "storage/disk/record.h"

#include <endian.h>
#include <string.h>

/* Offsets in the layout of storage/disk/README.md. */
enum { CHECKSUM_AT = 12, FIELDS_AT = 16, UNUSED_AT = 88 };

static enum segment_head_state check_head(const uint8_t *bytes, size_t n)
{
    struct segment_head head;
    enum segment_head_state state = segment_head_decode(bytes, n, &head);

    CP_ASSERT((state == SEGMENT_SHORT) == (n < SEGMENT_HEAD_BYTES));
    if (state != SEGMENT_GOOD)
        return state;

    struct wal_record records[SEGMENT_HEAD_RECORDS];
    struct wal_tail tail = {0};
    size_t count = segment_head_records(&head, records);
    uint8_t written[SEGMENT_HEAD_BYTES];

    for (size_t i = 0; i < count; i++)
        wal_tail_move(&tail, &records[i]);
    CP_ASSERT(tail.term == head.tail.term && tail.vote == head.tail.vote);
    CP_ASSERT(tail.last_index == head.tail.last_index);
    CP_ASSERT(tail.last_index == 0 || tail.last_term == head.tail.last_term);

    segment_head_encode(written, &head);
    CP_ASSERT(memcmp(written, bytes, CHECKSUM_AT) == 0);
    CP_ASSERT(memcmp(written + FIELDS_AT, bytes + FIELDS_AT, UNUSED_AT - FIELDS_AT) == 0);
    written[head.salt % sizeof(written)] ^= 1;
    CP_ASSERT(segment_head_decode(written, sizeof(written), &head) != SEGMENT_GOOD);
    return state;
}

int LLVMFuzzerTestOneInput(const uint8_t *bytes, size_t n)
{
    uint8_t sealed[SEGMENT_HEAD_BYTES];
    uint32_t checksum;

    if (check_head(bytes, n) != SEGMENT_BAD)
        return 0;
    memcpy(sealed, bytes, sizeof(sealed));
    memset(sealed + CHECKSUM_AT, 0, sizeof(checksum));
    checksum = htole32(crc32c(0, sealed, sizeof(sealed)));
    memcpy(sealed + CHECKSUM_AT, &checksum, sizeof(checksum));
    CP_ASSERT(check_head(sealed, sizeof(sealed)) != SEGMENT_BAD);
    return 0;
}
