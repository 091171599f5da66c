#include "cluster/state/cluster_time.h"

#include "base/check.h"

#define SLEW_PART 2000 /* as the kernel, which changes the rate of its clocks by up to 500 ppm */
/* After a reboot only the wall clock tells how long the machine was down. As long as it is not
 * synchronized, more than this may be a wrong clock, most often one that is set to another time
 * zone. */
#define DOWN_MAX_NS (30 * 60 * NS_PER_S)
/* A clock that is not synchronized by then has no NTP any more. */
#define SYNC_WAIT_NS (15 * 60 * (uint64_t)NS_PER_S)
/* 2020-01-01: a clock that shows less was never set. */
#define EARLIEST_NS (INT64_C(1577836800) * NS_PER_S)

static void publish(struct cluster_time *t)
{
    atomic_store_explicit(&t->offset_ns, t->at_ns - (int64_t)t->boot_ns, memory_order_relaxed);
}

static int64_t latest(int64_t a, int64_t b)
{
    return a > b ? a : b;
}

/* A key must not expire early because of a wrong clock. So where nothing is certain, the time goes
 * on from where it was. */
static int64_t guess(struct cluster_time *t, const struct time_found *found)
{
    const struct time_note *note = &found->note;
    bool noted = note->at_ns != 0;
    int64_t last_ns = latest(found->stamp_ns, noted ? note->at_ns : EARLIEST_NS);
    bool confirmed = note->confirmed && clock_is_synced(t->clock);
    t->awaits_sync = note->confirmed && !confirmed;
    int64_t down_ns = clock_wall_ns(t->clock) - found->wall_offset_ns - last_ns;
    bool believed = !noted || confirmed || down_ns <= DOWN_MAX_NS;
    return last_ns + (believed && down_ns > 0 ? down_ns : 0);
}

void cluster_time_start(struct cluster_time *t, const struct clock *clock,
                        const struct time_found *found)
{
    t->clock = clock;
    t->boot_id = clock_boot_id(clock);
    t->stamp_ns = 0;
    t->logged_ns = t->found_ns = found->logged_ns;
    t->awaits_sync = false;
    t->leads = false;
    t->boot_ns = t->start_ns = t->heard_at = clock_boot_ns(clock);
    /* Within one boot, the note is as good as if the member had kept running. */
    const struct time_note *note = &found->note;
    t->known = note->at_ns != 0 && note->boot_id != 0 && note->boot_id == t->boot_id;
    t->at_ns = t->heard_ns =
        t->known ? latest(note->at_ns, note->offset_ns + (int64_t)t->boot_ns) : guess(t, found);
    publish(t);
}

/* By the leader's words; back too, when this member was ahead of it while it heard nothing. */
static int64_t follow(const struct cluster_time *t, uint64_t boot_ns)
{
    return latest(t->heard_ns + (int64_t)(boot_ns - t->heard_at), t->stamp_ns);
}

/* How far the wall clock is ahead of what is shown at AT_NS. */
static int64_t wall_lead(const struct cluster_time *t, int64_t at_ns)
{
    int64_t wall_ns = clock_wall_ns(t->clock);
    return wall_ns < EARLIEST_NS ? 0 : wall_ns - cluster_time_wall_offset(t) - at_ns;
}

static int64_t lead(const struct cluster_time *t, uint64_t boot_ns)
{
    int64_t passed_ns = (int64_t)(boot_ns - t->boot_ns), most_ns = passed_ns / SLEW_PART;
    int64_t at_ns = t->at_ns + passed_ns, ahead_ns = wall_lead(t, at_ns);
    if (ahead_ns > CLOCK_STEP_NS || ahead_ns < -CLOCK_STEP_NS)
        return at_ns;
    return at_ns + (ahead_ns > most_ns ? most_ns : ahead_ns < -most_ns ? -most_ns : ahead_ns);
}

int64_t cluster_time_now(struct cluster_time *t)
{
    uint64_t boot_ns = clock_boot_ns(t->clock);
    if (boot_ns < t->boot_ns)
        return t->at_ns;
    t->at_ns = t->known && !t->leads ? follow(t, boot_ns) : lead(t, boot_ns);
    t->boot_ns = boot_ns;
    publish(t);
    return t->at_ns;
}

int64_t cluster_time_known(struct cluster_time *t)
{
    return t->known ? cluster_time_now(t) : 0;
}

/* From now on the time goes on by this member's own clocks, or from where it is until the leader
 * says more. */
void cluster_time_lead(struct cluster_time *t, bool leads)
{
    if (t->leads == leads)
        return;
    t->heard_ns = cluster_time_now(t);
    t->heard_at = t->boot_ns;
    t->known = t->known || leads;
    t->leads = leads;
    if (leads && t->logged_ns > t->at_ns) {
        t->at_ns = t->logged_ns;
        publish(t);
    }
}

void cluster_time_logged(struct cluster_time *t, int64_t stamp_ns)
{
    t->logged_ns = stamp_ns;
}

void cluster_time_hear(struct cluster_time *t, int64_t time_ns, bool of_leader)
{
    if (time_ns == 0 || t->leads)
        return;
    if (of_leader) {
        t->heard_ns = time_ns;
        t->heard_at = clock_boot_ns(t->clock);
        t->known = true;
        t->awaits_sync = false;
        (void)cluster_time_now(t);
    } else if (!t->known && time_ns < cluster_time_now(t)) {
        t->at_ns = latest(time_ns, t->stamp_ns);
        publish(t);
    }
}

void cluster_time_saw(struct cluster_time *t, int64_t stamp_ns)
{
    if (stamp_ns > t->stamp_ns)
        t->stamp_ns = stamp_ns;
    if (stamp_ns <= cluster_time_now(t))
        return;
    t->at_ns = stamp_ns;
    publish(t);
}

int64_t cluster_time_peek(const struct cluster_time *t)
{
    return (int64_t)clock_boot_ns(t->clock) +
           atomic_load_explicit(&t->offset_ns, memory_order_relaxed);
}

/* ---- the wall clock ---- */

int64_t cluster_time_wall_lead(struct cluster_time *t)
{
    return wall_lead(t, cluster_time_now(t));
}

void cluster_time_set_wall_offset(struct cluster_time *t, int64_t offset_ns)
{
    atomic_store_explicit(&t->wall_offset_ns, offset_ns, memory_order_relaxed);
}

int64_t cluster_time_wall_offset(const struct cluster_time *t)
{
    return atomic_load_explicit(&t->wall_offset_ns, memory_order_relaxed);
}

bool cluster_time_awaits_sync(const struct cluster_time *t)
{
    return t->awaits_sync && clock_boot_ns(t->clock) - t->start_ns < SYNC_WAIT_NS;
}

/* What was in the log at the start got its TTL before the machine was off. */
void cluster_time_gave_ttl(struct cluster_time *t, int64_t stamp_ns)
{
    t->awaits_sync = t->awaits_sync && stamp_ns <= t->found_ns;
}

void cluster_time_skip(struct cluster_time *t, int64_t ns)
{
    CP_ASSERT(t->leads && ns >= 0);
    t->at_ns = cluster_time_now(t) + ns;
    t->awaits_sync = false;
    publish(t);
}

struct time_note cluster_time_note(const struct cluster_time *t)
{
    if (!t->known)
        return (struct time_note){0};
    return (struct time_note){
        .boot_id = t->boot_id, .offset_ns = t->at_ns - (int64_t)t->boot_ns, .at_ns = t->at_ns};
}

bool cluster_time_is_confirmed(const struct cluster_time *t)
{
    int64_t ahead_ns = wall_lead(t, t->at_ns);
    return ahead_ns < CLOCK_STEP_NS && ahead_ns > -CLOCK_STEP_NS && clock_is_synced(t->clock);
}
