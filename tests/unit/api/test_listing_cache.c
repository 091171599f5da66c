/* Shared listings always equal a fresh rendering, and stay within their memory. */
#include "rig.h"

#include "api/keys/listing_cache.h"

#include <stdio.h>

#define DIR    "/v2/keys/d"
#define OBJECT "?raw&recursive=true"

static struct api_reply get(const char *target)
{
    return reply_to(&(struct api_request){.target = span_of(target)});
}

static void put(const char *target)
{
    struct api_reply r =
        reply_to(&(struct api_request){.method = V2_M_PUT, .target = span_of(target)});
    ck_assert_int_lt(r.status, 300);
    api_reply_fini(&r);
}

static void setup(void)
{
    api_setup();
    api.listings = listing_cache_new(SIZE_MAX);
    for (int i = 0; i < LISTING_CACHE_FILES_MIN; i++) {
        char target[64];
        (void)snprintf(target, sizeof target, DIR "/k%d?value=v", i);
        put(target);
    }
    put(DIR "/sub/_hidden");
}

static void teardown(void)
{
    listing_cache_free(api.listings);
    api_teardown();
}

TEST_DEFAULTS(.setup = setup, .teardown = teardown);

static bool is_shared(const char *target)
{
    struct listing_cache *cache = api.listings;
    api.listings = NULL;
    struct api_reply fresh = get(target);
    api.listings = cache;
    struct api_reply r = get(target);
    same_text(target, body_of(&r), buf_cstr(&fresh.body));
    ck_assert_uint_eq(r.etcd_index, fresh.etcd_index);
    bool shared = r.shared != NULL;
    api_reply_fini(&fresh);
    api_reply_fini(&r);
    return shared;
}

static bool becomes_shared(const char *target)
{
    ck_assert(!is_shared(target));
    bool second = is_shared(target);
    ck_assert(is_shared(target) == second);
    return second;
}

TEST(each_option_has_its_own)
{
    static const char *const targets[] = {
        DIR,
        DIR "?recursive=true",
        DIR "?recursive=true&hidden",
        DIR "?depth=1",
        DIR "?keys",
        DIR "?keys&raw",
        "/v2/keys/",
    };
    for (size_t i = 0; i < CP_COUNT(targets); i++)
        ck_assert(becomes_shared(targets[i]));
    ck_assert(!becomes_shared(DIR "?limit=1") && !becomes_shared(DIR "?prefix=s"));
    ck_assert(!becomes_shared(DIR "?after=/d/k3") && !becomes_shared(DIR "?before=/d/k3"));
    for (int i = 0; i < LISTING_CACHE_ENTRIES; i++) {
        char target[64];
        (void)snprintf(target, sizeof target, DIR "?depth=%d", i + 2);
        ck_assert(becomes_shared(target));
    }
    ck_assert(!is_shared(DIR));
}

/* A listing ignores `age`, so it stands for the next parameter that somebody adds. */
TEST(only_known_parameters_are_shared)
{
    ck_assert(becomes_shared(DIR));
    ck_assert(is_shared(DIR "?quorum=false&recursive=false&sorted=true&wait=false"));
    ck_assert(is_shared(DIR "?minIndex=1&timeout=1"));
    ck_assert(!becomes_shared(DIR "?age=1"));
}

TEST(changes_and_ttl)
{
    const char *all = DIR "?recursive=true";
    ck_assert(becomes_shared(all));
    put("/v2/keys/elsewhere");
    ck_assert(is_shared(all));
    put(DIR "/sub/k?value=,\"expiration\":");
    ck_assert(becomes_shared(all));
    put(DIR "/sub/k?refresh=true&ttl=5");
    ck_assert(!becomes_shared(all) && becomes_shared(DIR));
    put(DIR "?dir=true&prevExist=true&ttl=5");
    ck_assert(!becomes_shared(DIR));
}

TEST(a_value_that_is_not_utf8_keeps_only_an_object_from_being_shared)
{
    ck_assert(becomes_shared(DIR OBJECT));
    put(DIR "/k0?value=%FF");
    ck_assert(!becomes_shared(DIR OBJECT) && becomes_shared(DIR));
}

TEST(slow_readers_count)
{
    struct api_reply slow = get(DIR);
    listing_cache_free(api.listings);
    api.listings = listing_cache_new(slow.body.len);
    api_reply_fini(&slow);
    ck_assert(!becomes_shared(DIR "?depth=1")); /* a few bytes more */
    ck_assert(becomes_shared(DIR));
    slow = get(DIR);
    ck_assert(!becomes_shared(DIR "?keys"));
    api_reply_fini(&slow);
    ck_assert(becomes_shared(DIR "?keys&raw") && !is_shared(DIR));
}
