/* A member of a cluster catches up before it refuses a slip. tests/system/api/write_slips.py has
 * the rules for what a slip is. */
#include "rig.h"

static struct api_request put(const char *body)
{
    return (struct api_request){.method = V2_M_PUT,
                                .target = SPAN("/v2/keys/k"),
                                .content_type = SPAN(FORM_TYPE),
                                .body = span_of(body)};
}

/* Fails the test if the write waits for a quorum read. */
static void write_at_once(const char *body)
{
    struct api_request rq = put(body);
    struct api_reply reply = reply_to(&rq);
    ck_assert(reply.changed);
    api_reply_fini(&reply);
}

static void setup(void)
{
    api_setup();
    engine.shared = true;
    write_at_once("value=old");
}

TEST_DEFAULTS(.setup = setup, .teardown = api_teardown);

/* Sends a slip, whose quorum read ends with CODE. The write MEANWHILE, which may be NULL, is
 * applied during the wait. */
static void send_slip(const char *meanwhile, enum v2_code code, struct api_result *out)
{
    struct api_request rq = put("{}");
    api_handle(&api, 3, &rq, out);
    ck_assert(out->outcome == API_READ && !out->read->any_state);
    if (meanwhile != NULL)
        write_at_once(meanwhile);
    out->read->code = code;
    api_read_reply(&api, 3, &rq, &out->read, out);
}

TEST(a_slip_is_refused_after_a_quorum_read)
{
    struct api_result out;
    send_slip(NULL, V2_OK, &out);
    ck_assert_int_eq(out.outcome, API_REPLY);
    ck_assert_int_eq(out.reply.status, 400);
    api_reply_fini(&out.reply);
}

TEST(a_slip_is_judged_by_the_newer_state)
{
    struct api_result out;
    send_slip("value=", V2_OK, &out);
    ck_assert_int_eq(out.outcome, API_PROPOSE);
    fake_engine_apply(&engine, out.proposal);
    api_write_reply(&out.proposal, &out.reply);
    ck_assert_int_eq(out.reply.status, 200);
    api_reply_fini(&out.reply);
}

TEST(a_slip_without_a_quorum_is_not_judged)
{
    struct api_result out;
    send_slip(NULL, V2_RAFT_INTERNAL, &out);
    ck_assert_int_eq(out.outcome, API_REPLY);
    ck_assert_int_eq(out.reply.status, 500);
    api_reply_fini(&out.reply);
}

TEST(a_write_that_is_not_refused_does_not_wait)
{
    write_at_once("value=new&unknown=1");
    write_at_once("value=&prevvalue=new");
    write_at_once("{}");
}

TEST(a_lost_body_is_refused_without_a_wait)
{
    struct api_request rq = put("text");
    struct api_result out;
    api_handle(&api, 3, &rq, &out);
    ck_assert_int_eq(out.outcome, API_REPLY);
    ck_assert_int_eq(out.reply.status, 400);
    api_reply_fini(&out.reply);
}

TEST(a_transaction_without_a_value_is_judged_by_the_newer_state)
{
    struct api_request rq = {.method = V2_M_POST,
                             .target = SPAN("/v2/txn"),
                             .body = SPAN("{\"then\":[{\"action\":\"set\",\"key\":\"/k\"}]}")};
    struct api_result out;
    write_at_once("value=");
    api_handle(&api, 3, &rq, &out);
    ck_assert(out.outcome == API_READ && !out.read->any_state);
    write_at_once("value=new");
    out.read->code = V2_OK;
    api_read_reply(&api, 3, &rq, &out.read, &out);
    ck_assert_int_eq(out.outcome, API_REPLY);
    ck_assert_int_eq(out.reply.status, 400);
    api_reply_fini(&out.reply);
}

TEST(a_member_that_loads_a_snapshot_does_not_look_at_the_key)
{
    engine.loading = true;
    write_at_once("{}");
}

TEST(a_member_that_loads_a_snapshot_refuses_a_transaction_that_may_erase)
{
    engine.loading = true;
    engine.shared = false;
    struct api_reply reply = reply_to(
        &(struct api_request){.method = V2_M_POST,
                              .target = SPAN("/v2/txn"),
                              .body = SPAN("{\"then\":[{\"action\":\"set\",\"key\":\"/new\"}]}")});
    ck_assert_int_eq(reply.status, 503);
    ck_assert_msg(strstr(buf_cstr(&reply.body), "loading a snapshot"), "%s", buf_cstr(&reply.body));
    api_reply_fini(&reply);
}
