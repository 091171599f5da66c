#include "rig.h"

#include "cluster/consensus/log_cache.h"

/* N entries behind BASE, the term of each being its index / 10 + 1. */
static void fill(struct log_cache *l, uint64_t base, uint64_t n)
{
    log_cache_init(l, base, base / 10 + 1);
    for (uint64_t i = base + 1; i <= base + n; i++) {
        struct log_entry e = rig_command("entry");
        e.term = i / 10 + 1;
        log_cache_push(l, &e, i * 2);
        blob_unref(e.payload);
    }
}

TEST(holds_what_was_pushed)
{
    struct log_cache l;
    fill(&l, 7, 1000);
    ck_assert_uint_eq(l.last, 1007);
    ck_assert_ptr_null(log_cache_get(&l, 7));
    ck_assert_uint_eq(log_cache_term(&l, 7), 1);
    for (uint64_t i = 8; i <= 1007; i++) {
        const struct cached_entry *e = log_cache_get(&l, i);
        ck_assert_ptr_nonnull(e);
        ck_assert_uint_eq(e->lsn, i * 2);
        ck_assert_uint_eq(e->entry.term, i / 10 + 1);
    }
    ck_assert_ptr_null(log_cache_get(&l, 1008));
    log_cache_fini(&l);
}

TEST(trims_and_truncates)
{
    struct log_cache l;
    fill(&l, 0, 1000);
    log_cache_trim(&l, 990);
    ck_assert_uint_eq(l.base, 989);
    ck_assert_uint_eq(l.base_term, 99);
    ck_assert(log_cache_reclaim(&l, 511)); /* a few at a time */
    ck_assert_ptr_null(l.pages[0]);        /* the first 511, and their page */
    ck_assert(!log_cache_reclaim(&l, 500));
    ck_assert_ptr_null(log_cache_get(&l, 989));
    ck_assert_uint_eq(log_cache_get(&l, 990)->lsn, 1980);
    log_cache_truncate(&l, 995);
    ck_assert_uint_eq(l.last, 994);
    ck_assert_ptr_null(log_cache_get(&l, 995));
    log_cache_trim(&l, 995);
    ck_assert_uint_eq(l.base, 994);
    ck_assert_uint_eq(l.last, 994);
    log_cache_reset(&l, 5, 2);
    ck_assert_uint_eq(l.last, 5);
    ck_assert_uint_eq(log_cache_term(&l, 5), 2);
    ck_assert_uint_eq(log_cache_term(&l, 6), 0);
    log_cache_fini(&l);
}

/* Trims, truncations and pages that come and go, held against a plain array. */
TEST(pages_come_and_go)
{
    struct log_cache l;
    uint64_t random = 12345;
    log_cache_init(&l, 700, 1);
    for (int step = 0; step < 3000; step++) {
        random = random * 6364136223846793005u + 1442695040888963407u;
        uint64_t draw = random >> 33, held = l.last - l.base;
        if (draw % 8 < 5) {
            for (uint64_t i = draw / 8 % 700; i > 0; i--) {
                struct log_entry e = rig_command("entry");
                e.term = l.last + 1;
                log_cache_push(&l, &e, l.last + 1);
                blob_unref(e.payload);
            }
        } else if (draw % 8 == 5) {
            log_cache_truncate(&l, l.last + 1 - (held > 0 ? draw / 8 % held : 0));
        } else if (draw % 8 == 6) {
            log_cache_trim(&l, l.base + 1 + (held > 0 ? draw / 8 % (held + 1) : 0));
        } else {
            (void)log_cache_reclaim(&l, (unsigned)draw / 8 % 3000);
        }
        for (uint64_t i = l.base + 1; i <= l.last; i += 1 + (l.last - i) / 4)
            ck_assert_uint_eq(log_cache_get(&l, i)->lsn, i);
    }
    ck_assert_uint_gt(l.base, 5000);
    log_cache_fini(&l);
}
