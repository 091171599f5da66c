/* Each ailment leads to the responses that its row in doc/monitor.md shows. */
#include "rig.h"

#include <stdio.h>
#include <stdlib.h>

TEST_DEFAULTS(.setup = api_setup, .teardown = api_teardown);

static int status_of(const char *target)
{
    struct api_reply r = reply_to(&(struct api_request){.target = span_of(target)});
    int status = r.status;
    api_reply_fini(&r);
    return status;
}

static bool says(const char *target, const char *text)
{
    struct api_reply r =
        reply_to(&(struct api_request){.target = span_of(target), .is_own_client = true});
    bool found = span_contains(body_of(&r), span_of(text)) || strstr(buf_cstr(&r.headers), text);
    api_reply_fini(&r);
    return found;
}

static const char *shown_state(void)
{
    if (says("/v2/status", "\"state\":\"failing\""))
        return "`failing`";
    return says("/v2/status", "\"state\":\"starting\"") ? "`starting`" : "`up`";
}

static bool manual_has_row(const char *name, const char *cells)
{
    char path[4096], begin[64], line[512];
    bool found = false;
    snprintf(path, sizeof(path), "%s/doc/monitor.md", getenv("TOP_SRCDIR"));
    snprintf(begin, sizeof(begin), "| `%s` |", name);
    FILE *page = fopen(path, "re");
    ck_assert_ptr_nonnull(page);
    while (!found && fgets(line, sizeof(line), page) != NULL)
        found = strstr(line, begin) == line && strstr(line, cells) != NULL;
    fclose(page);
    return found;
}

TEST(all_readers_agree_with_the_manual)
{
    engine.own_status.reach = MEMBER_UP;
    engine.other_status.standby = true;
    for (const struct ailment_row *row = condition_table; row->name != NULL; row++) {
        char text[64];
        engine.condition = row->ailment;
        int health = status_of("/health"), ready = status_of("/readyz");
        snprintf(text, sizeof(text), "| %d | %d | %s |", health, ready, shown_state());
        ck_assert_msg(manual_has_row(row->name, text), "%s: %s", row->name, text);
        ck_assert(says("/readyz", row->reason) == (ready != 200));
        ck_assert(says("/version", "X-Copse-Quorum: false") == (ready != 200));
        ck_assert(says("/v2/members", ready == 200 ? "Quorum: true" : "Quorum: false"));
        ck_assert(says("/metrics", "\ncopse_healthy 1") == (health == 200));
        ck_assert(says("/metrics", "\ncopse_ready 1") == (ready == 200));
        snprintf(text, sizeof(text), "copse_condition{cause=\"%s\"} 1", row->name);
        ck_assert(says("/metrics", text));
    }
}

TEST(a_member_that_catches_up_fails_its_checks_but_serves_reads)
{
    engine.own_status.reach = MEMBER_UP;
    engine.other_status.standby = true;
    engine.catching_up = true;
    api.caught_up_index = API_NOT_CAUGHT_UP;
    ck_assert(status_of("/health") == 503 && status_of("/readyz") == 503);
    ck_assert(says("/version", "X-Copse-Quorum: false") && says("/metrics", "\ncopse_ready 0"));
    ck_assert_str_eq(shown_state(), "`starting`");
    ck_assert_int_eq(status_of("/v2/keys/"), 200);
}

TEST(a_member_that_cannot_catch_up_names_only_the_obstacle, .times = 2)
{
    engine.catching_up = true;
    engine.condition = _i == 0 ? AILMENT_NO_LEADER : AILMENT_STALLED;
    ck_assert(status_of("/health") == 503 && status_of("/readyz") == 503);
    ck_assert(!says("/metrics", "copse_condition{cause=\"starting\"} 1"));
    engine.starting = true;
    ck_assert(says("/metrics", "copse_condition{cause=\"starting\"} 1"));
}

TEST(other_clients_wait_for_the_refusal_that_ours_gets_at_once, .times = 2)
{
    struct api_request rq = {.target = SPAN("/v2/keys/a"), .is_own_client = true};
    struct api_result out;
    rq.authorization = SPAN("Basic YTpi");
    engine.leader = false;
    engine.loading = _i == 0;
    api.needs_accounts = _i == 1;
    api.caught_up_index = API_NOT_CAUGHT_UP;
    struct api_reply own = reply_to(&rq);

    rq.is_own_client = false;
    api_handle(&api, 0, &rq, &out);
    ck_assert(out.outcome == API_READ && out.read->holds_refusal);
    out.read->code = V2_RAFT_INTERNAL;
    api_read_reply(&api, 0, &rq, &out.read, &out);
    ck_assert(own.status == 503 && out.reply.status == 503);
    ck_assert(span_eq(body_of(&own), body_of(&out.reply)));
    api_reply_fini(&own);
    api_reply_fini(&out.reply);
}

TEST(a_member_with_other_data_turns_away_only_if_the_others_can_serve, .times = 2)
{
    engine.own_status.report.troubles = TROUBLE_OTHER_HISTORY;
    engine.turns_reads_away = _i == 1;
    struct api_reply r = reply_to(&(struct api_request){.target = SPAN("/v2/keys/a")});
    ck_assert(r.status == 503 && (r.sickness != NULL) == engine.turns_reads_away);
    ck_assert(span_contains(body_of(&r), SPAN("data differs")));
    api_reply_fini(&r);
}
