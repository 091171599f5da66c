/* A member that was started from an older copy of its data is told by the leader, and ends. */
#include "rig.h"

static struct peer_message *rejection(struct rig *r, uint64_t from, uint64_t last)
{
    struct peer_message *m = peer_message_new(PEER_APPEND_RESULT, from, 1, 0);
    m->term = consensus_term(r->c);
    m->append_result.rejected = consensus_last_index(r->c);
    m->append_result.last_index = last;
    return m;
}

TEST(leader_reminds_who_lost_entries)
{
    struct rig r;
    rig_lead(&r);
    uint64_t last = consensus_last_index(r.c);
    /* Member 3 was never there: it may be as far behind as it likes. */
    ck_assert(rig_receive(&r, rejection(&r, 3, 1)));
    ck_assert_ptr_null(rig_sent(&r, PEER_TIMEOUT_NOW, 0));
    ck_assert(rig_receive(&r, rejection(&r, 2, last - 1)));
    const struct peer_message *m = rig_sent(&r, PEER_TIMEOUT_NOW, 2);
    ck_assert_ptr_nonnull(m);
    ck_assert_uint_eq(m->term, consensus_term(r.c));
    ck_assert_uint_eq(m->timeout_now.last_index, last);
    ck_assert_uint_eq(m->timeout_now.last_term, 0);
    rig_fini(&r);
}

/* By leader 1: member 2 has acknowledged the entries up to INDEX in TERM. */
static struct peer_message *reminder(uint64_t term, uint64_t index)
{
    struct peer_message *m = peer_message_new(PEER_TIMEOUT_NOW, 1, 2, 0);
    m->term = term;
    m->timeout_now.last_index = index;
    return m;
}

/* Member 2 follows member 1 in term 3, and its log ends at 4. */
static void follower(struct rig *r)
{
    rig_init(r, 2, 3, 3, 0);
    ck_assert(rig_receive(r, rig_append(r, 1, 2, 3, 1, 1, 3, 1)));
    rig_sync(r);
    ck_assert_uint_eq(consensus_last_index(r->c), 4);
    rig_forget(r);
}

TEST(member_without_what_it_acknowledged_ends, .times = 2)
{
    struct rig r;
    follower(&r);
    ck_assert(rig_receive(&r, reminder(3 + (uint64_t)_i, 5)));
    ck_assert_uint_eq(r.acknowledged, 5);
    rig_fini(&r);
}

/* The answer that caused it was late; or a later leader has replaced the entries. */
TEST(needless_reminder_changes_nothing)
{
    struct rig r;
    follower(&r);
    ck_assert(rig_receive(&r, reminder(3, 4)));
    ck_assert(rig_receive(&r, reminder(2, 9)));
    ck_assert_uint_eq(r.acknowledged, 0);
    ck_assert_uint_eq(r.n_sent, 0);
    ck_assert_int_eq(consensus_role(r.c), CONSENSUS_FOLLOWER);
    ck_assert_uint_eq(consensus_leader(r.c), 1);
    rig_fini(&r);
}
