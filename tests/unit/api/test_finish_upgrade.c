/* POST /v2/finish-upgrade: what it must know of the members, and which writes need it. */
#include "rig.h"

TEST_DEFAULTS(.setup = api_setup, .teardown = api_teardown);

/* The status is 0 if nothing is refused. */
static const struct {
    struct member_status other;
    bool may_lag;
    enum api_outcome outcome;
    int status;
} rows[] = {
    {{.has_report = true, .report.version = FEATURE_LEVEL_SINCE}, false, API_PROPOSE, 0},
    {{.has_report = true, .report.version = FEATURE_LEVEL_SINCE}, true, API_READ, 0},
    {{.has_report = true, .report.version = "3.0.0"}, false, API_REPLY, 409},
    {{.has_report = false, .report.version = FEATURE_LEVEL_SINCE}, false, API_REPLY, 409},
};

TEST(it_needs_the_newest_list_and_a_new_version_in_each_report, .times = CP_COUNT(rows))
{
    struct api_result out;
    engine.level = FEATURE_LEVEL_BASE;
    engine.shared = rows[_i].may_lag;
    engine.own_status = rows[0].other;
    engine.other_status = rows[_i].other;
    api_handle(&api, 0,
               &(struct api_request){.method = V2_M_POST, .target = SPAN("/v2/finish-upgrade")},
               &out);
    ck_assert_int_eq(out.outcome, rows[_i].outcome);
    if (out.outcome == API_READ) {
        api_read_forget(&out.read);
    } else if (out.outcome == API_PROPOSE) {
        out.proposal->code = V2_RAFT_INTERNAL;
        api_write_reply(&out.proposal, &out.reply);
    } else {
        ck_assert_int_eq(out.reply.status, rows[_i].status);
    }
    api_reply_fini(&out.reply);
}

/* The real engine holds the write while a new cluster has no level yet. */
TEST(a_mode_is_refused_only_at_the_level_that_can_last, .times = 3)
{
    static const uint32_t levels[] = {0, FEATURE_LEVEL_BASE, FEATURE_LEVEL};
    engine.level = levels[_i];
    struct api_reply r = reply_to(
        &(struct api_request){.method = V2_M_PUT, .target = SPAN("/v2/keys/k?value=1&mode=600")});
    ck_assert_int_eq(r.status, engine.level == FEATURE_LEVEL_BASE ? 400 : 201);
    api_reply_fini(&r);
}
