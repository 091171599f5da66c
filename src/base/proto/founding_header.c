#include "base/proto/founding_header.h"

#include "base/hex.h"

uint64_t founding_header_parse(struct span value)
{
    uint64_t id;

    return hex_u64(value, &id) ? id : 0;
}
