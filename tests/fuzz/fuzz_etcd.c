/* What etcd has written, by its first byte: J: a snapshot's JSON; L: a file of the log; R: requests
 * and other data of entries, each behind a byte that is its length; D: the database of v3.
 * Whatever is taken is a sound store. */
#include "base/json/gojson.h"
#include "storage/etcd/log_files.h"
#include "storage/etcd/member_changes.h"
#include "storage/etcd/replay.h"
#include "storage/etcd/v3_database.h"
#include "store_look.h"
#include "fuzz.h"

#define NOW INT64_C(1790000000000000000)

static void ignore(void *ctx, const char *text)
{
    (void)ctx;
    CP_ASSERT(text[0] != '\0');
}

static const struct etcd_conf conf = {.note = ignore, .now_ns = NOW};

static void check(struct etcd_store *s)
{
    CP_ASSERT(store_index(s->keys) == store_index(s->system));
    etcd_store_finish(s);
    store_check(s->keys);
    store_check(s->system);
    struct buf members = {0}, why = {0};
    members_describe(s, &members);
    CP_ASSERT(gojson_check(buf_as_span(&members), &why));
    buf_fini(&members);
}

static void take_json(struct etcd_store *s, struct span json)
{
    struct buf why = {0};
    struct snapshot_file file = {.json = json};
    struct err e;
    if (gojson_check(json, &why) &&
        etcd_store_load(s, &file, (struct etcd_store_progress){.tell = NULL}, &e) == 0)
        check(s);
    buf_fini(&why);
}

static void take_entry(struct etcd_store *s, struct span entry)
{
    struct err e;
    uint64_t term;
    if (replay_entry(s, entry, NOW, &term, &e) != 0)
        CP_ASSERT(e.text[0] != '\0');
}

static void take_log(struct etcd_store *s, struct span bytes)
{
    struct log_files log = {.base = 0};
    struct mapped_file file = {.bytes = bytes, .used = bytes.len};
    struct err e;
    if (log_files_take(&log, &file, "log", true, &conf, &e) != 0)
        CP_ASSERT(e.text[0] != '\0');
    for (size_t i = 0; i < log.n; i++)
        take_entry(s, log.entries[i]);
    log_files_close(&log);
    check(s);
}

static void take_requests(struct etcd_store *s, struct span bytes)
{
    while (bytes.len > 0) {
        size_t n = (unsigned char)bytes.ptr[0];
        bytes = span_from(bytes, 1);
        n = n < bytes.len ? n : bytes.len;
        /* field 4 of an entry, and before it the type that the highest bit says */
        struct buf entry = {0};
        buf_lit(&entry, "\x08");
        buf_char(&entry, (char)(n >> 7));
        buf_lit(&entry, "\x22");
        buf_char(&entry, (char)(n & 0x7f));
        n &= 0x7f;
        buf_add(&entry, bytes.ptr, n);
        take_entry(s, buf_as_span(&entry));
        buf_fini(&entry);
        bytes = span_from(bytes, n);
    }
    check(s);
}

int LLVMFuzzerTestOneInput(const uint8_t *bytes, size_t n)
{
    struct etcd_store *s = etcd_store_new();
    struct span rest = span_make(bytes + (n > 0), n > 0 ? n - 1 : 0);
    if (n > 0 && bytes[0] == 'J')
        take_json(s, rest);
    else if (n > 0 && bytes[0] == 'L')
        take_log(s, rest);
    else if (n > 0 && bytes[0] == 'R')
        take_requests(s, rest);
    else if (n > 0 && bytes[0] == 'D')
        (void)v3_database_has_keys(rest);
    etcd_store_free(s);
    return 0;
}
