#include "messages.h"

#include "base/crc32c.h"

#include <endian.h>

static void add_varint(struct buf *m, uint64_t value)
{
    for (; value >= 0x80; value >>= 7)
        buf_char(m, (char)(value | 0x80));
    buf_char(m, (char)value);
}

void message_number(struct buf *m, unsigned field, uint64_t value)
{
    add_varint(m, field << 3);
    add_varint(m, value);
}

void message_bytes(struct buf *m, unsigned field, struct span value)
{
    add_varint(m, field << 3 | 2);
    add_varint(m, value.len);
    buf_span(m, value);
}

void message_record(struct buf *file, uint32_t *crc, unsigned type, struct span data)
{
    struct buf m = {0};
    *crc = crc32c(*crc, data.ptr, data.len);
    message_number(&m, 1, type);
    message_number(&m, 2, *crc);
    if (data.len > 0)
        message_bytes(&m, 3, data);
    uint64_t padding = (8 - m.len % 8) % 8;
    uint64_t head = htole64(m.len | (padding > 0 ? (0x80 | padding) << 56 : 0));
    buf_add(file, &head, sizeof(head));
    buf_span(file, buf_as_span(&m));
    buf_add(file, "\0\0\0\0\0\0\0", padding);
    buf_fini(&m);
}

void message_entry(struct buf *file, uint32_t *crc, uint64_t index, const char *method,
                   const char *path, const char *value)
{
    struct buf request = {0}, entry = {0};
    message_bytes(&request, 2, span_of(method));
    message_bytes(&request, 3, span_of(path));
    message_bytes(&request, 4, span_of(value));
    message_number(&entry, 2, 1);
    message_number(&entry, 3, index);
    message_bytes(&entry, 4, buf_as_span(&request));
    message_record(file, crc, 2, buf_as_span(&entry));
    buf_fini(&request);
    buf_fini(&entry);
}
