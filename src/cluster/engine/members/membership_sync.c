#include "cluster/engine/members/membership_sync.h"

#include "base/log.h"
#include "cluster/engine/common/env.h"
#include "cluster/state/known_members.h"

#define RETRY_MS 20

void membership_sync_want(struct membership_sync *s)
{
    s->wanted = true;
    s->retry_ms = 0;
}

static bool change(struct membership_sync *s, const struct consensus_members *to, const char *what,
                   uint64_t id)
{
    uint64_t index;
    if (consensus_change(s->env->consensus, to, s->env->now_ms, &index) != 0)
        return false;
    log_info("members.change", LOG_S("what", what), LOG_MEMBER("member", id), LOG_U("index", index));
    return true;
}

static bool remove_one(struct membership_sync *s, const struct consensus_members *is)
{
    for (unsigned i = 0; i < is->n; i++) {
        uint64_t id = is->m[i].id;
        if (id == s->env->self || member_find(&s->members->table, id) != NULL)
            continue;
        struct consensus_members to = *is;
        to.m[i] = to.m[--to.n];
        if (change(s, &to, "remove", id))
            return true;
    }
    return false;
}

static bool add_one(struct membership_sync *s, const struct consensus_members *is)
{
    for (unsigned i = 0; i < s->members->table.n && is->n < LIMIT_MEMBERS; i++) {
        uint64_t id = s->members->table.m[i].id;
        if (consensus_members_include(is, id))
            continue;
        struct consensus_members to = *is;
        to.m[to.n++] = (struct consensus_member){id, MEMBER_STANDBY};
        if (change(s, &to, "add", id))
            return true;
    }
    return false;
}

static bool promote_one(struct membership_sync *s, const struct consensus_members *is)
{
    for (unsigned i = 0; i < is->n; i++) {
        if (is->m[i].role == MEMBER_VOTER || member_find(&s->members->table, is->m[i].id) == NULL)
            continue;
        struct consensus_members to = *is;
        to.m[i].role = MEMBER_VOTER;
        if (change(s, &to, "promote", is->m[i].id))
            return true;
    }
    return false;
}

/* Other removals come first, so that whoever takes over stays. */
static bool only_self_is_removed(const struct membership_sync *s,
                                 const struct consensus_members *is)
{
    for (unsigned i = 0; i < is->n; i++)
        if (is->m[i].id != s->env->self && member_find(&s->members->table, is->m[i].id) == NULL)
            return false;
    return member_find(&s->members->table, s->env->self) == NULL;
}

static bool fits(const struct membership_sync *s, const struct consensus_members *is)
{
    bool same = is->n == s->members->table.n;
    for (unsigned i = 0; same && i < is->n; i++)
        same =
            is->m[i].role == MEMBER_VOTER && member_find(&s->members->table, is->m[i].id) != NULL;
    return same;
}

void membership_sync_turn(struct membership_sync *s)
{
    struct consensus_members is;
    if (s->changes != s->members->changes) {
        s->changes = s->members->changes;
        membership_sync_want(s);
    }
    if (s->env->wire == NULL || !s->wanted ||
        consensus_role(s->env->consensus) != CONSENSUS_LEADER || s->env->now_ms < s->retry_ms)
        return;
    s->retry_ms = s->env->now_ms + RETRY_MS;
    consensus_members(s->env->consensus, &is);
    s->wanted = !fits(s, &is);
    if (!s->wanted || remove_one(s, &is) || add_one(s, &is) || promote_one(s, &is))
        return;
    uint64_t heir = only_self_is_removed(s, &is) ? consensus_heir(s->env->consensus) : 0;
    if (heir != 0 && consensus_transfer(s->env->consensus, heir, s->env->now_ms) == 0)
        log_info("members.hand_over", LOG_MEMBER("to", heir),
                 LOG_S("reason", "this member was removed"));
}

void membership_sync_hear_removal(struct membership_sync *s, uint64_t peer)
{
    uint64_t leader = consensus_leader(s->env->consensus);
    if (s->dismissed)
        return;
    s->dismissed = leader == 0 || leader == peer || consensus_sole_voter(s->env->consensus) ||
                   member_find(&s->members->table, s->env->self) == NULL;
    if (s->dismissed)
        log_info("peer.removed", LOG_MEMBER("says", peer),
                 LOG_S("text", "this member was removed from the cluster"));
    else if (s->doubted == peer) /* in an ordinary removal, the leader has spoken by now */
        log_warn("peer.removed", LOG_MEMBER("says", peer),
                 LOG_S("text", "this member was removed, but its leader still counts on it"),
                 LOG_S("do", "the cluster has split: run copse status with the addresses of all "
                             "members"));
    s->doubted = peer;
}

/* The others may need this member's vote until they have agreed without it: while it leads it hands
 * over, and those that are there still become voters first; afterwards it stays until the change of
 * the configuration reaches it, or a member says that it is out. */
static bool can_go(const struct membership_sync *s)
{
    struct consensus_members is;
    consensus_members(s->env->consensus, &is);
    if (s->dismissed || !consensus_members_include(&is, s->env->self))
        return true;
    if (consensus_role(s->env->consensus) == CONSENSUS_LEADER)
        return s->members->table.n == 0;
    return false;
}

enum membership_exit membership_sync_exit(struct membership_sync *s)
{
    uint64_t now = s->env->now_ms;
    bool removed =
        s->members->table.n_removed > 0 && member_was_removed(&s->members->table, s->env->self);
    if (s->left || (!removed && !s->dismissed))
        return MEMBERSHIP_STAY;
    if (can_go(s)) {
        s->left = true;
        return MEMBERSHIP_LEAVE;
    }
    if (s->env->wire == NULL || now < s->ask_ms)
        return MEMBERSHIP_STAY;
    bool ask = s->ask_ms != 0 && consensus_leader(s->env->consensus) == 0;
    s->ask_ms = now + 2 * (uint64_t)s->env->election_ms;
    return ask ? MEMBERSHIP_ASK : MEMBERSHIP_STAY;
}

uint64_t membership_sync_deadline_ms(const struct membership_sync *s)
{
    uint64_t due = UINT64_MAX;
    if (s->env->wire == NULL)
        return due;
    bool changed = s->changes != s->members->changes;
    if ((s->wanted || changed) && consensus_role(s->env->consensus) == CONSENSUS_LEADER)
        due = changed ? 0 : s->retry_ms;
    if (s->ask_ms != 0 && !s->left && s->ask_ms < due)
        due = s->ask_ms;
    return due;
}
