#include "storage/etcd/snapshot_file.h"

#include "base/crc32c.h"
#include "base/json/gojson.h"
#include "base/proto/limits.h"
#include "storage/etcd/protobuf.h"

static int refuse(struct snapshot_file *s, const char *path, const char *why, struct err *e)
{
    snapshot_file_close(s);
    return err_set(e, ERR_CORRUPT, "%s: %s", path, why);
}

int snapshot_file_open(struct snapshot_file *s, const char *path, struct err *e)
{
    struct protobuf outer, inner, about, members;
    *s = (struct snapshot_file){.last_index = 0};
    int rv = mapped_file_open(&s->file, path, e);
    if (rv != 0)
        return rv;
    struct span bytes = s->file.bytes;
    if (bytes.len == 0)
        return refuse(s, path, "empty", e);
    if (!protobuf_read(bytes, &outer) || !outer.has[2])
        return refuse(s, path, "incomplete", e);
    if (crc32c(0, outer.bytes[2].ptr, outer.bytes[2].len) != outer.number[1])
        return refuse(s, path, "wrong checksum", e);
    if (!protobuf_read(outer.bytes[2], &inner) || !protobuf_read(inner.bytes[2], &about) ||
        !protobuf_read(about.bytes[1], &members) || about.number[2] > LIMIT_ETCD_INDEX || about.number[3] > LIMIT_ETCD_INDEX)
        return refuse(s, path, "not a snapshot of etcd", e);
    struct buf why = {0};
    bool valid = gojson_check(inner.bytes[1], &why);
    buf_fini(&why);
    if (!valid)
        return refuse(s, path, "not a snapshot of etcd's v2 store", e);
    s->json = inner.bytes[1];
    s->last_index = about.number[2];
    s->last_term = about.number[3];
    s->learner_id = members.number[2];
    return 0;
}

void snapshot_file_close(struct snapshot_file *s)
{
    mapped_file_close(&s->file);
    *s = (struct snapshot_file){.last_index = 0};
}
