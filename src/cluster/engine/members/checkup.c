#include "cluster/engine/members/checkup.h"

#include "base/log.h"
#include "base/num.h"
#include "cluster/engine/disk/disk_log.h"
#include "cluster/engine/members/member_reports.h"

#include <stdio.h>

#define LONG_OUTAGE_MS (LIMIT_WATCH_LEADERLESS_S * UINT64_C(1000))
#define KEEPS_UP_S     1

/* ---- the condition ---- */

unsigned checkup_condition(const struct checkup *c)
{
    unsigned condition = atomic_load(&c->found);
    int log_trouble = atomic_load(&c->env->log_trouble);
    if (log_trouble != 0)
        condition |= log_trouble == ERR_LOG_GONE ? AILMENT_LOG_GONE : AILMENT_DISK_FULL;
    if (atomic_load(&c->env->troubles) & TROUBLE_OTHER_DATA)
        condition |= AILMENT_OTHER_DATA;
    /* A lack of progress would not show this: a member makes none while it receives a snapshot. */
    if ((condition & AILMENT_LATE) && (condition & (AILMENT_DISK_FULL | AILMENT_UNHEARD)))
        condition |= AILMENT_STALLED;
    return condition;
}

static uint64_t cut_off_ms(const struct checkup *c)
{
    return c->lost_ms + env_write_timeout_ns(c->env) / NS_PER_MS;
}

static unsigned examine(const struct checkup *c, uint64_t leader)
{
    unsigned found = 0;
    if (leader == c->env->self)
        return 0;
    if (leader == 0 && c->env->now_ms >= cut_off_ms(c))
        found |= AILMENT_CUT_OFF;
    if (leader != 0 && member_reports_cannot_call(c->reports, leader))
        found |= AILMENT_UNHEARD;
    /* The indexes of another history say nothing about this one. */
    if (c->state->index < c->reports->committed[CONDITION_LATE_S] &&
        !(checkup_condition(c) & AILMENT_OTHER_DATA))
        found |= AILMENT_LATE;
    return found;
}

static void log_new_ailments(const struct checkup *c, unsigned ailments)
{
    if (ailments & AILMENT_CUT_OFF) {
        char reason[64];
        struct voter_count voters = member_reports_count_voters(c->reports, 0);
        snprintf(reason, sizeof(reason), "%u of %u members reachable", voters.up, voters.all);
        log_warn("leader.missed", LOG_S("reason", reason),
                 LOG_S("effect", "writes fail, watches wait or end, reads may be old"),
                 LOG_S("do", "start the other members, or check the network between them"));
    }
    if (ailments & AILMENT_LATE)
        log_seldom(LOG_WARN, "member.late",
                   LOG_U("entries", c->reports->committed[0] - c->state->index),
                   LOG_S("effect", "writes fail, watches wait or end, reads are old"),
                   LOG_S("do", "if it does not catch up, check its disk and its network"));
}

static enum outage_news follow_outage(struct checkup *c, unsigned condition)
{
    bool begins = c->outage_ms == 0;
    if (!condition_has(condition, EFFECT_OUTAGE)) {
        c->outage_ms = 0;
        return OUTAGE_NO_NEWS;
    }
    if (!begins && c->env->now_ms < c->outage_ms + LONG_OUTAGE_MS)
        return OUTAGE_NO_NEWS;
    c->outage_ms = c->env->now_ms;
    return begins ? OUTAGE_BEGINS : OUTAGE_LONG;
}

/* A stalled member without a leader keeps serving reads, because the others may all be down. */
static void publish_turning_away(struct checkup *c, uint64_t leader)
{
    unsigned condition = checkup_condition(c);
    bool turns_away =
        (condition & AILMENT_OTHER_DATA) || ((condition & AILMENT_STALLED) && leader != 0);
    turns_away = turns_away && checkup_others_can_serve(c);
    if (atomic_load(&c->turns_reads_away) != turns_away) /* a store would slow down all readers */
        atomic_store(&c->turns_reads_away, turns_away);
}

enum outage_news checkup_turn(struct checkup *c)
{
    uint64_t leader = consensus_leader(c->env->consensus);
    if (leader != 0)
        c->lost_ms = 0;
    else if (c->lost_ms == 0)
        c->lost_ms = c->env->now_ms;
    member_reports_note_progress(c->reports, c->state->index);

    unsigned found = examine(c, leader), before = atomic_load(&c->found);
    if (found != before) {
        atomic_store(&c->found, found);
        log_new_ailments(c, found & ~before);
    }
    publish_turning_away(c, leader);
    return follow_outage(c, found);
}

uint64_t checkup_deadline_ms(const struct checkup *c)
{
    uint64_t due_ms = c->outage_ms != 0 ? c->outage_ms + LONG_OUTAGE_MS : UINT64_MAX;
    if (c->lost_ms != 0 && !(atomic_load(&c->found) & AILMENT_CUT_OFF))
        due_ms = num_min(due_ms, cut_off_ms(c));
    return due_ms;
}

/* ---- requests ---- */

/* A leader sends entries only to a follower that has stored something in its term. */
static bool keeps_up(const struct checkup *c)
{
    const struct consensus *consensus = c->env->consensus;
    return consensus_role(consensus) == CONSENSUS_FOLLOWER &&
           consensus_durable_term(consensus) == consensus_term(consensus) &&
           c->state->index >= c->reports->committed[KEEPS_UP_S] && disk_log_has_margin(c->log);
}

bool checkup_takes_writes(const struct checkup *c)
{
    unsigned condition = checkup_condition(c);
    if (condition_has(condition, EFFECT_NO_WRITES))
        return false;
    if (!condition_has(condition, EFFECT_ONLY_FORWARDS))
        return true;
    struct voter_count voters = member_reports_count_voters(c->reports, condition);
    return voters.up - voters.failing > voters.all / 2 && keeps_up(c);
}

bool checkup_others_can_serve(const struct checkup *c)
{
    struct voter_count voters = member_reports_count_voters(c->reports, checkup_condition(c));
    return voters.failing <= voters.all / 2;
}
