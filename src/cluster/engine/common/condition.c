#include "cluster/engine/common/condition.h"

#define NO_LEADER "no leader is known: are most of the other members reachable?"

const struct ailment_row condition_table[] = {
    {AILMENT_OTHER_DATA,
     EFFECT_FAILS_LEADER_CHECK | EFFECT_UNHEALTHY | EFFECT_SHOWS_FAILING | EFFECT_NO_WRITES |
         EFFECT_NO_QUORUM_READS | EFFECT_NO_WATCHES,
     "other_data", "this member's data differs from the cluster's: run copse status"},
    {AILMENT_LOADING, EFFECT_FAILS_LEADER_CHECK | EFFECT_UNHEALTHY | EFFECT_SHOWS_STARTING,
     "loading", "this member is loading the leader's snapshot"},
    {AILMENT_NO_LEADER, EFFECT_FAILS_LEADER_CHECK | EFFECT_UNHEALTHY, "no_leader", NO_LEADER},
    {AILMENT_CUT_OFF,
     EFFECT_FAILS_LEADER_CHECK | EFFECT_UNHEALTHY | EFFECT_NO_QUORUM_READS | EFFECT_OUTAGE,
     "cut_off", NO_LEADER},
    {AILMENT_STARTING, EFFECT_FAILS_LEADER_CHECK | EFFECT_UNHEALTHY | EFFECT_SHOWS_STARTING,
     "starting", "this member has not caught up with the cluster yet: can it call the leader?"},
    {AILMENT_NO_ACCOUNTS, EFFECT_FAILS_LEADER_CHECK | EFFECT_UNHEALTHY | EFFECT_SHOWS_STARTING,
     "no_accounts",
     "this member waits for the leader to turn accounts on; all members need --auth-root-hash"},
    {AILMENT_UNHEARD, EFFECT_FAILS_LEADER_CHECK | EFFECT_SHOWS_FAILING, "unheard",
     "this member hears its leader, but cannot call it: check the network"},
    {AILMENT_STALLED, EFFECT_FAILS_LEADER_CHECK | EFFECT_UNHEALTHY | EFFECT_SHOWS_FAILING,
     "stalled", "this member has stopped following its leader: run copse status"},
    {AILMENT_LATE,
     EFFECT_FAILS_LEADER_CHECK | EFFECT_SHOWS_FAILING | EFFECT_NO_WRITES | EFFECT_OUTAGE, "late",
     "this member is far behind the cluster: check its disk and its network"},
    {AILMENT_LOG_GONE,
     EFFECT_FAILS_LOG_CHECK | EFFECT_UNHEALTHY | EFFECT_SHOWS_FAILING | EFFECT_NO_WRITES,
     "log_gone", "files of the log are gone: run copse backup, then copse status"},
    {AILMENT_DISK_HANGS, EFFECT_FAILS_LOG_CHECK | EFFECT_UNHEALTHY | EFFECT_SHOWS_FAILING,
     "disk_hangs", "the disk hangs: check it with dmesg and iostat"},
    {AILMENT_DISK_FULL, EFFECT_FAILS_LOG_CHECK | EFFECT_SHOWS_FAILING | EFFECT_ONLY_FORWARDS,
     "disk_full",
     "no room for the log: make room on the disk, but delete nothing in the data directory"},
    {AILMENT_SLOW_DISK, 0, "slow_disk", "the disk is slow: check it with iostat"},
    {0},
};

const struct ailment_row *condition_find(unsigned condition, unsigned effects)
{
    for (const struct ailment_row *row = condition_table; row->name != NULL; row++)
        if ((condition & row->ailment) != 0 && (row->effects & effects) != 0)
            return row;
    return NULL;
}

const char *condition_reason(enum ailment ailment)
{
    const struct ailment_row *row = condition_table;
    while (row->ailment != ailment)
        row++;
    return row->reason;
}

unsigned condition_of_report(const struct member_report *report)
{
    unsigned condition = 0;
    if (report->troubles & TROUBLE_OTHER_DATA)
        condition |= AILMENT_OTHER_DATA;
    if (report->troubles & TROUBLE_DISK_HANGS)
        condition |= AILMENT_DISK_HANGS;
    if (report->troubles & TROUBLE_LOG_GONE)
        condition |= AILMENT_LOG_GONE;
    else if (report->log_full)
        condition |= AILMENT_DISK_FULL;
    return condition;
}
