#include "storage/etcd/protobuf.h"

#define VARINT_BYTES 10

enum wire_type { WIRE_VARINT = 0, WIRE_8_BYTES = 1, WIRE_BYTES = 2, WIRE_4_BYTES = 5 };

static bool take_varint(struct span *s, uint64_t *out)
{
    *out = 0;
    for (size_t i = 0; i < s->len && i < VARINT_BYTES; i++) {
        uint64_t byte = (unsigned char)s->ptr[i];
        *out |= (byte & 0x7f) << (7 * i);
        if (byte < 0x80) {
            *s = span_from(*s, i + 1);
            return true;
        }
    }
    return false;
}

static bool take_bytes(struct span *s, uint64_t n, struct span *out)
{
    if (n > s->len)
        return false;
    *out = span_make(s->ptr, (size_t)n);
    *s = span_from(*s, (size_t)n);
    return true;
}

static bool take_value(struct span *s, enum wire_type type, uint64_t *number, struct span *bytes)
{
    *number = 0;
    *bytes = (struct span){"", 0};
    switch (type) {
    case WIRE_VARINT:
        return take_varint(s, number);
    case WIRE_BYTES: {
        uint64_t len;
        return take_varint(s, &len) && take_bytes(s, len, bytes);
    }
    case WIRE_8_BYTES:
        return take_bytes(s, 8, bytes);
    case WIRE_4_BYTES:
        return take_bytes(s, 4, bytes);
    }
    return false;
}

bool protobuf_read(struct span message, struct protobuf *out)
{
    *out = (struct protobuf){.has = {false}};
    while (message.len > 0) {
        uint64_t key, number;
        struct span bytes;
        if (!take_varint(&message, &key) || key >> 3 == 0 ||
            !take_value(&message, (enum wire_type)(key & 7), &number, &bytes))
            return false;
        if (key >> 3 >= PROTOBUF_FIELDS)
            continue;
        out->has[key >> 3] = true;
        out->number[key >> 3] = number;
        out->bytes[key >> 3] = bytes;
    }
    return true;
}
