/* protobuf: the fields of one message in the wire format of Protocol Buffers. */
#pragma once

#include "base/span.h"

#include <stdint.h>

#define PROTOBUF_FIELDS 18 /* etcd's messages have no more; fields above are ignored */

/* By field number. A missing field is 0 and empty; of a repeated one the last counts. */
struct protobuf {
    bool has[PROTOBUF_FIELDS];
    uint64_t number[PROTOBUF_FIELDS];
    struct span bytes[PROTOBUF_FIELDS]; /* borrowed */
};

/* False: the bytes are no message. */
bool protobuf_read(struct span message, struct protobuf *out);
