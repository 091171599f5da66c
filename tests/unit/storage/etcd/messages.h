/* messages: what etcd writes, built for tests: protobuf messages and records of its log. */
#pragma once

#include "base/buf.h"

void message_number(struct buf *m, unsigned field, uint64_t value);
void message_bytes(struct buf *m, unsigned field, struct span value);
/* A record of the log that continues *CRC, padded as by etcd 3. */
void message_record(struct buf *file, uint32_t *crc, unsigned type, struct span data);
/* The record of an entry that holds a request of METHOD for PATH and VALUE. */
void message_entry(struct buf *file, uint32_t *crc, uint64_t index, const char *method,
                   const char *path, const char *value);
