/* What a start takes of the recent changes that a stop has saved. The file and its checksum are
 * tested in tests/system/history/restarts.py. */
#include "replica.h"

#include "data/store/history/past_holes.h"
#include "data/store/history/past_rules.h"
#include "data/store/txn.h"
#include "data/store/version.h"
#include "test.h"

#define HEAD_AT(index, bytes, oldest)                                                              \
    "{\"recent\":" #index ",\"cluster\":\"0000000000000001\",\"bytes\":" #bytes                    \
    ",\"oldest\":" #oldest ",\"time\":0,\"accounts\":0,\"refresh\":0}\n"
#define HEAD              HEAD_AT(3, 10000, 1)
#define HOLE(path, until) "{\"hole\":\"" path "\",\"until\":" #until ",\"time\":0}\n"
#define CHANGE(index, more)                                                                        \
    "{\"change\":" #index ",\"txn\":2,\"last\":3,\"stamp\":0,\"time\":0,\"top\":2,"                \
    "\"action\":\"set\",\"key\":\"/k\",\"by\":\"\"" more "}\n"                                     \
    "{\"wrote\":{\"file\":\"/k\",\"c\":" #index ",\"m\":" #index ",\"v\":\"\"}}\n"

enum outcome { TAKEN, IGNORED, MALFORMED };

static struct replica *member_after(unsigned n_writes)
{
    struct replica *member = replica_new();
    for (unsigned i = 0; i < n_writes; i++)
        replica_apply(member, &(struct command){.kind = COMMAND_STORE,
                                                .op = {.verb = OP_PUT, .path = SPAN("/k")}});
    state_machine_publish(&member->state);
    return member;
}

/* Feeds LINES to a member whose snapshot has the index 3. */
static enum outcome load(struct span lines)
{
    struct replica *member = member_after(3);
    bool is_good = replica_load_recent(member, lines);
    bool has_changes = store_pin(member->state.store, 0)->recent != NULL;
    store_unpin(member->state.store, 0);
    replica_free(member);
    ck_assert(is_good || !has_changes);
    return !is_good ? MALFORMED : has_changes ? TAKEN : IGNORED;
}

static const struct {
    const char *lines;
    enum outcome outcome;
} files[] = {
    {HEAD, TAKEN},
    {HEAD_AT(4, 10000, 2), TAKEN},
    {HEAD_AT(2, 10000, 1), IGNORED}, /* change 3 would be missing */
    {HEAD_AT(4, 10000, 3), IGNORED}, /* the log has all of them */
    {HEAD_AT(3, 18446744073709551615, 1), MALFORMED},
    {"", MALFORMED},
    {"{\"recent\":3}\n", MALFORMED},
    {HEAD "{\"hole\"", MALFORMED},
    {HEAD "{\"whole\":\"/a\",\"oldest\":1}\n", TAKEN},
    {HEAD "{\"whole\":\"/a\"}\n", MALFORMED},
    {HEAD "{\"rule\":\"/a\",\"age\":1,\"bytes\":1,\"oldest\":1,\"time\":0}\n", MALFORMED},
    {HEAD HOLE("/a", 2), TAKEN},
    {HEAD HOLE("/a", 4), TAKEN}, /* it ends after the snapshot */
    {HEAD HOLE("/a", 1), MALFORMED},
    {HEAD HOLE("/a/", 2), MALFORMED},
    {HEAD CHANGE(2, "") HOLE("/a", 2), MALFORMED},
    {HEAD CHANGE(2, ",\"kind\":\"move\",\"message\":\"why\"") CHANGE(3, ""), TAKEN},
    {HEAD CHANGE(2, ",\"kind\":\"other\""), MALFORMED},
    {HEAD CHANGE(2, ",\"message\":\"\""), MALFORMED},
    {HEAD CHANGE(2, "") CHANGE(3, ",\"message\":\"why\""), MALFORMED},
    {HEAD_AT(3, 1, 1) CHANGE(2, ""), MALFORMED},
};

TEST(only_whole_lines_that_lead_up_to_the_snapshot_are_taken, .times = CP_COUNT(files))
{
    ck_assert_int_eq(load(span_of(files[_i].lines)), files[_i].outcome);
}

TEST(holes_may_reach_their_limits_but_not_pass_them, .times = 2)
{
    SCOPED(buf) many = {0}, longest = {0};
    enum outcome expected = _i == 0 ? TAKEN : MALFORMED;
    buf_lit(&many, HEAD);
    for (int n = 0; n < PAST_HOLES_MAX + _i; n++)
        buf_printf(&many, HOLE("/%d", 2), n);
    ck_assert_int_eq(load(buf_as_span(&many)), expected);
    buf_printf(&longest, HEAD HOLE("/%0*d", 2), PAST_HOLE_PATH_BYTES - 1 + _i, 0);
    ck_assert_int_eq(load(buf_as_span(&longest)), expected);
}

TEST(a_message_may_reach_its_limit_but_not_pass_it, .times = 2)
{
    SCOPED(buf) lines = {0};
    buf_printf(&lines, HEAD CHANGE(2, ",\"message\":\"%*s\""), TXN_MESSAGE_BYTES_MAX + _i, "");
    ck_assert_int_eq(load(buf_as_span(&lines)), _i == 0 ? TAKEN : MALFORMED);
}

/* What a rule has dropped since must not be read from the saved changes. */
TEST(only_the_same_rule_counts_as_having_dropped_nothing, .times = 3)
{
    static const char *const lines[] = {HEAD "{\"whole\":\"/a\",\"oldest\":3}\n",
                                        HEAD "{\"whole\":\"/a\",\"oldest\":2}\n",
                                        HEAD "{\"whole\":\"/b\",\"oldest\":3}\n"};
    SCOPED(buf) snapshot = {0};
    struct replica *stopped = member_after(2);
    replica_apply(stopped, &(struct command){.kind = COMMAND_HISTORY,
                                             .history = {.verb = PAST_KEEP, .key = SPAN("/a")}});
    replica_dump(stopped, &snapshot);
    replica_free(stopped);

    struct replica *member = replica_start(buf_as_span(&snapshot));
    ck_assert(replica_load_recent(member, span_of(lines[_i])));
    ck_assert_int_eq(past_rules(member->state.store)->rules[0]->is_whole, _i == 0);
    replica_free(member);
}
