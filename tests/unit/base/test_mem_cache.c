/* The cache of small blocks in mem.c. */
#include "base/mem.h"
#include "test.h"

#include <pthread.h>
#include <stdatomic.h>
#include <string.h>

#define THREADS 4
#define SLOTS   64
#define SWAPS   50000 /* of each thread */

static bool is_filled(const unsigned char *p, size_t n, unsigned char with)
{
    return n == 0 || (p[0] == with && memcmp(p, p + 1, n - 1) == 0);
}

/* Sizes that share a class get each other's blocks, so both directions are tried. */
TEST(blocks_of_all_sizes_keep_their_bytes)
{
    static unsigned char *blocks[MEM_CACHED_BLOCK_BYTES + 20];
    const size_t count = CP_COUNT(blocks);

    for (unsigned round = 0; round < 3; round++) {
        for (size_t i = 0; i < count; i++) {
            size_t n = round == 1 ? count - 1 - i : i;

            blocks[n] = memset(mem_alloc_cached(n), (unsigned char)n, n);
            ck_assert_uint_eq((uintptr_t)blocks[n] % 16, 0);
        }
        for (size_t n = 0; n < count; n++) {
            ck_assert(is_filled(blocks[n], n, (unsigned char)n));
            mem_free_cached(blocks[n], n);
        }
    }
}

TEST(a_shrunk_block_keeps_its_first_bytes)
{
    static const size_t sizes[] = {1, 100, MEM_CACHED_BLOCK_BYTES, MEM_CACHED_BLOCK_BYTES + 1,
                                   9000};

    for (size_t i = 0; i < CP_COUNT(sizes); i++) {
        unsigned char *p = mem_shrink_cached(memset(mem_alloc(9000), 'x', 9000), sizes[i]);

        ck_assert(is_filled(p, sizes[i], 'x'));
        mem_free_cached(p, sizes[i]);
    }
}

#define KEPT  (MEM_CACHED_CLASS_BYTES / MEM_CACHED_BLOCK_BYTES)
#define EXTRA 10 /* blocks */

/* The cache returns the newest block first, so the first one shows where it stopped taking them. */
static void check_that_it_keeps(size_t count)
{
    void *blocks[KEPT + EXTRA + 1];

    for (size_t i = 0; i <= count; i++)
        blocks[i] = mem_alloc_cached(MEM_CACHED_BLOCK_BYTES);

    /* If mem_trim left this block in the cache, there would be room for one less below. */
    mem_free_cached(mem_alloc_cached(MEM_CACHED_BLOCK_BYTES), MEM_CACHED_BLOCK_BYTES);
    mem_trim();
    for (size_t i = 0; i <= count; i++)
        mem_free_cached(blocks[i], MEM_CACHED_BLOCK_BYTES);
    for (size_t i = count; i-- > 0;) {
        void *p = mem_alloc_cached(MEM_CACHED_BLOCK_BYTES);

        ck_assert_ptr_eq(p, blocks[i]);
        blocks[i] = p;
    }
    for (size_t i = 0; i < count; i++)
        mem_free_cached(blocks[i], MEM_CACHED_BLOCK_BYTES);
}

TEST(the_cache_keeps_blocks_up_to_its_limit, .unless = CP_ADDRESS_SANITIZER)
{
    check_that_it_keeps(KEPT);
}

/* The second check needs the room that the first one has used. */
TEST(the_cache_keeps_extra_blocks_while_it_may, .unless = CP_ADDRESS_SANITIZER)
{
    mem_cache_allow_extra((size_t)EXTRA * MEM_CACHED_BLOCK_BYTES);
    check_that_it_keeps(KEPT + EXTRA);
    check_that_it_keeps(KEPT + EXTRA);
    mem_cache_allow_extra(0);
    check_that_it_keeps(KEPT);
}

/* Each block is filled with its own size. */
static _Atomic(unsigned char *) slots[SLOTS];
static atomic_uint damaged;

static void check_and_free(unsigned char *p)
{
    if (p == NULL)
        return;
    if (!is_filled(p, p[0], p[0]))
        atomic_fetch_add(&damaged, 1);
    mem_free_cached(p, p[0]);
}

static void *swap_blocks(void *unused)
{
    (void)unused;
    for (unsigned i = 0; i < SWAPS; i++) {
        unsigned char n = (unsigned char)(9 + i % 47);

        check_and_free(atomic_exchange(&slots[i % SLOTS], memset(mem_alloc_cached(n), n, n)));
        if (i % 10000 == 0)
            mem_trim();
    }
    return NULL;
}

TEST(threads_free_the_blocks_of_others)
{
    pthread_t threads[THREADS];

    for (unsigned i = 0; i < THREADS; i++)
        ck_assert_int_eq(pthread_create(&threads[i], NULL, swap_blocks, NULL), 0);
    for (unsigned i = 0; i < THREADS; i++)
        ck_assert_int_eq(pthread_join(threads[i], NULL), 0);
    for (unsigned i = 0; i < SLOTS; i++)
        check_and_free(atomic_exchange(&slots[i], NULL));
    ck_assert_uint_eq(atomic_load(&damaged), 0);
}
