/* Leases in snapshots. */
#include "snap.h"
#include "data/store/leases.h"
#include "rig.h"

#define HEAD                                                                                       \
    "{\"copse\":\"snapshot\",\"format\":4,\"cluster\":\"cdf818194e3a8c32\",\"index\":9,"           \
    "\"raft_index\":40,\"raft_term\":3,\"config_index\":1,\"time\":1763682667882351443,"           \
    "\"level\":2,\"wall\":0,\"lease_clock\":1000000000,\"stamp\":1763682667000000000,\"term\":3,"  \
    "\"history\":8,\"counters\":[]}\n"                                                             \
    "{\"dir\":\"/\",\"c\":0,\"m\":0,\"t\":9}\n"
#define LEASE(key, c, ttl, end, keys)                                                              \
    "{\"lease" key ",\"c\":" c ",\"ttl\":" ttl ",\"end\":" end ",\"keys\":[" keys "]}\n"
#define FIRST LEASE("\":\"/l\"", "3", "10", "12250000000", "")

TEST(same_again)
{
    static const char lines[] = HEAD FIRST LEASE(
        "64\":\"L/8=\"", "5", "1", "0", "{\"key\":\"/a\",\"c\":6},{\"key64\":\"L/8=\",\"c\":9}");
    struct load_result r;
    struct err e;
    struct buf got = {0};
    ck_assert_msg(snap_load_open(SPAN(lines), &r, &e) == 0, "%s", e.text);
    ck_assert_uint_eq(store_next_lease_end(r.store), 0);
    snap_again(&r, &got);
    ck_assert_span_eq(span_make(got.ptr, sizeof lines - 1), SPAN(lines), "lines");
    buf_fini(&got);
    load_result_fini(&r);
}

static const struct {
    const char *name, *lines;
} refusals[] = {
    {"the same key twice", HEAD FIRST LEASE("\":\"/l\"", "4", "10", "0", "")},
    {"out of order", HEAD FIRST LEASE("\":\"/m\"", "3", "10", "0", "")},
    {"no index", HEAD LEASE("\":\"/l\"", "0", "10", "0", "")},
    {"an index beyond", HEAD LEASE("\":\"/l\"", "10", "10", "0", "")},
    {"no key", HEAD LEASE("\":\"l\"", "3", "10", "0", "")},
    {"no ttl", HEAD LEASE("\":\"/l\"", "3", "0", "0", "")},
    {"a ttl beyond", HEAD LEASE("\":\"/l\"", "3", "86401", "0", "")},
    {"ends too late", HEAD LEASE("\":\"/l\"", "3", "10", "12250000001", "")},
    {"a bound key without index",
     HEAD LEASE("\":\"/l\"", "3", "10", "0", "{\"key\":\"/a\",\"c\":0}")},
    {"behind events", HEAD "{\"event\":8,\"action\":\"set\",\"path\":\"/f\",\"json\":{}}\n" FIRST},
};

TEST(refused, .times = CP_COUNT(refusals))
{
    struct load_result r;
    struct err e;
    ck_assert_msg(snap_load_open(span_of(refusals[_i].lines), &r, &e) == ERR_CORRUPT, "%s: %s",
                  refusals[_i].name, e.text);
}
