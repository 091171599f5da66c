/* The first election of a new cluster does not wait for the election timeout. */
#include "rig.h"

static void found(struct rig *r, uint64_t self)
{
    rig_init(r, self, 3, 3, 0);
    consensus_hurry_first_election(r->c);
}

static void answer(struct rig *r, uint64_t from, bool granted)
{
    struct peer_message *m = peer_message_new(PEER_VOTE_RESULT, from, 1, 0);
    m->term = 2;
    m->vote_result = (struct peer_vote_result){.granted = granted, .pre_vote = true};
    ck_assert(rig_receive(r, m));
}

TEST(it_begins_when_all_founders_agree)
{
    struct rig r;
    found(&r, 1);
    uint64_t start_ms = r.now;
    rig_tick(&r);
    ck_assert(rig_sent(&r, PEER_VOTE, 2)->vote.pre_vote);
    answer(&r, 2, true);
    rig_forget(&r);
    rig_tick(&r);
    ck_assert_ptr_null(rig_sent(&r, PEER_VOTE, 2));
    ck_assert(rig_sent(&r, PEER_VOTE, 3)->vote.pre_vote);
    answer(&r, 3, true);
    rig_tick(&r);
    ck_assert_int_eq(consensus_role(r.c), CONSENSUS_CANDIDATE);
    ck_assert_uint_lt(r.now, start_ms + 100);
    rig_fini(&r);
}

/* Member 3 is missing, or it belongs to a cluster that the others have forgotten. */
TEST(a_majority_waits_for_the_election_timeout, .times = 2)
{
    struct rig r;
    found(&r, 1);
    uint64_t start_ms = r.now;
    while (consensus_role(r.c) == CONSENSUS_FOLLOWER) {
        answer(&r, 2, true);
        if (_i == 1)
            answer(&r, 3, false);
        rig_forget(&r);
        rig_tick(&r);
    }
    ck_assert_uint_ge(r.now, start_ms + 1000);
    ck_assert_uint_ge(consensus_deadline_ms(r.c), r.now + 1000);
    ck_assert_uint_eq(consensus_term(r.c), 1);
    rig_fini(&r);
}

TEST(only_one_founder_hurries)
{
    struct rig r;
    found(&r, 2);
    ck_assert_uint_ge(consensus_deadline_ms(r.c), r.now + 1000);
    rig_fini(&r);
}

TEST(a_late_founder_follows_the_leader)
{
    struct rig r;
    found(&r, 1);
    rig_tick(&r);
    ck_assert(rig_receive(&r, rig_append(&r, 2, 1, 2, 1, 1, 0, 1)));
    answer(&r, 2, true);
    answer(&r, 3, true);
    ck_assert_uint_eq(consensus_leader(r.c), 2);
    ck_assert_uint_ge(consensus_deadline_ms(r.c), r.now + 900);
    rig_fini(&r);
}

TEST(a_leader_denies_the_question_and_stays)
{
    struct rig r, founder;
    rig_lead(&r);
    found(&founder, 1);
    rig_tick(&founder);
    const struct peer_message *question = rig_sent(&founder, PEER_VOTE, 2);
    struct peer_message *m = peer_message_new(PEER_VOTE, 3, 1, 0);
    m->term = question->term;
    m->vote = question->vote;
    ck_assert(rig_receive(&r, m));
    ck_assert(!rig_sent(&r, PEER_VOTE_RESULT, 3)->vote_result.granted);
    ck_assert_int_eq(consensus_role(r.c), CONSENSUS_LEADER);
    rig_fini(&founder);
    rig_fini(&r);
}
