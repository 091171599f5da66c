/* A bbolt file is a B+ tree of pages. The newer of the first two pages names the root of a tree
 * whose values are buckets, and the bucket "key" has an item for each revision of a v3 key. */
#include "storage/etcd/v3_database.h"

#include "base/reader.h"

#define MAGIC     0xed0cdaed
#define BUCKET    SPAN("key")
#define DEPTH_MAX 8 /* etcd has about a dozen buckets, so only a damaged tree is deeper */

/* Offsets in a page, in a meta page, and in a bucket. The items of a page follow its header. */
enum { PAGE_FLAGS = 8, PAGE_COUNT = 10, PAGE_ITEMS = 16, ITEM_BYTES = 16, FLAG_BRANCH = 1 };
enum { META_MAGIC = 16, META_PAGE_BYTES = 24, META_ROOT = 32, META_TRANSACTION = 64 };
enum { BUCKET_ROOT = 0, BUCKET_INLINE_PAGE = 16 };

static struct span bytes_from(struct span s, uint64_t offset)
{
    return span_from(s, offset < s.len ? (size_t)offset : s.len);
}

/* Returns 0 beyond the end. */
static uint64_t number_at(struct span s, uint64_t offset, size_t bytes)
{
    struct reader r = {.rest = bytes_from(s, offset)};
    return reader_uint(&r, bytes);
}

/* Returns the start of the bucket, or nothing if there is none. */
static struct span find_bucket(struct span file, uint64_t page_bytes, uint64_t page_id)
{
    for (unsigned depth = 0; depth < DEPTH_MAX; depth++) {
        struct span page = bytes_from(file, page_id * page_bytes);
        bool is_branch = (number_at(page, PAGE_FLAGS, 2) & FLAG_BRANCH) != 0;
        for (uint64_t i = 0; i < number_at(page, PAGE_COUNT, 2); i++) {
            /* Both kinds of item have the offset and the size of their key, a leaf's after flags.
             */
            struct span item = bytes_from(page, PAGE_ITEMS + i * ITEM_BYTES);
            struct reader data = {.rest = bytes_from(item, number_at(item, is_branch ? 0 : 4, 4))};
            int order = span_cmp(reader_span(&data, number_at(item, is_branch ? 4 : 8, 4)), BUCKET);
            if (is_branch && order <= 0)
                page_id = number_at(item, 8, 8);
            if (!is_branch && order == 0)
                return data.rest;
        }
        if (!is_branch)
            break;
    }
    return SPAN("");
}

bool v3_database_has_keys(struct span file)
{
    uint64_t page_bytes = number_at(file, META_PAGE_BYTES, 4);
    struct span meta = bytes_from(file, page_bytes);
    if (number_at(meta, META_TRANSACTION, 8) < number_at(file, META_TRANSACTION, 8))
        meta = file;
    if (number_at(meta, META_MAGIC, 4) != MAGIC)
        return false;
    struct span bucket = find_bucket(file, page_bytes, number_at(meta, META_ROOT, 8));
    uint64_t root = number_at(bucket, BUCKET_ROOT, 8);
    struct span page =
        root != 0 ? bytes_from(file, root * page_bytes) : bytes_from(bucket, BUCKET_INLINE_PAGE);
    return number_at(page, PAGE_COUNT, 2) > 0;
}
