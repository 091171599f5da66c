#include "cluster/engine/members/peer_stats.h"

#include "base/num.h"
#include "cluster/consensus/peer_message.h"

#include <math.h>

#define LOST_NS (10 * (uint64_t)NS_PER_S) /* an answer does not come after that */

/* ---- what is noted ---- */

size_t peer_stats_bytes(const struct peer_message *m)
{
    size_t bytes = 0;
    for (unsigned i = 0; i < m->append.n; i++)
        bytes += m->append.entries[i].payload->len;
    return bytes;
}

static void note(struct append_rate *r, uint64_t now_ns, size_t bytes)
{
    r->last[r->count % PEER_STATS_WINDOW].at_ns = now_ns;
    r->last[r->count % PEER_STATS_WINDOW].bytes = bytes;
    r->count++;
}

static struct follower_stats *follower_of(struct peer_stats *s, uint64_t id)
{
    for (unsigned i = 0; i < s->n; i++)
        if (s->followers[i].status.id == id)
            return &s->followers[i];
    if (s->n == LIMIT_MEMBERS)
        return NULL;
    s->followers[s->n] = (struct follower_stats){.status.id = id};
    return &s->followers[s->n++];
}

/* One append at a time is timed, when all before it are answered. */
static void begin(struct follower_stats *f, uint64_t now)
{
    if (f->open == 0 || now - f->open_ns > LOST_NS) {
        f->sent_ns = f->open_ns = now;
        f->open = 0;
    }
    f->open++;
}

void peer_stats_sent(struct peer_stats *s, uint64_t to, unsigned entries, size_t bytes, bool sent)
{
    uint64_t now = clock_mono_ns(s->clock);
    pthread_mutex_lock(&s->lock);
    struct follower_stats *f = follower_of(s, to);
    if (f != NULL && !sent)
        f->status.fail++;
    else if (f != NULL)
        begin(f, now);
    if (sent && entries > 0)
        note(&s->sent, now, bytes);
    pthread_mutex_unlock(&s->lock);
}

static void time_answer(struct follower_stats *f, uint64_t ns)
{
    double ms = (double)ns / (double)NS_PER_MS;
    f->status.now_ns = ns;
    f->status.least_ns = f->timed > 0 ? num_min(f->status.least_ns, ns) : ns;
    f->status.most_ns = num_max(f->status.most_ns, ns);
    f->sum += ms;
    f->squares += ms * ms;
    f->timed++;
}

static void answered(struct peer_stats *s, const struct peer_message *m, uint64_t now)
{
    struct follower_stats *f = follower_of(s, m->from);
    if (f == NULL)
        return;
    f->status.success++;
    if (m->append_result.rejected == 0)
        f->status.match = m->append_result.last_index;
    if (f->sent_ns != 0)
        time_answer(f, now - f->sent_ns);
    f->sent_ns = 0;
    if (f->open > 0)
        f->open--;
}

void peer_stats_received(struct peer_stats *s, const struct peer_message *m, bool leads)
{
    uint64_t now = clock_mono_ns(s->clock);
    pthread_mutex_lock(&s->lock);
    if (m->type == PEER_APPEND && m->append.n > 0)
        note(&s->received, now, peer_stats_bytes(m));
    if (m->type == PEER_APPEND_RESULT && leads)
        answered(s, m, now);
    pthread_mutex_unlock(&s->lock);
}

void peer_stats_forget_followers(struct peer_stats *s)
{
    pthread_mutex_lock(&s->lock);
    s->n = 0;
    pthread_mutex_unlock(&s->lock);
}

/* ---- what is told ---- */

/* Nothing for a second: no rate. */
static void read_rate(const struct append_rate *r, uint64_t now_ns, struct traffic_figures *out)
{
    uint64_t n = r->count < PEER_STATS_WINDOW ? r->count : PEER_STATS_WINDOW, bytes = 0;
    *out = (struct traffic_figures){.count = r->count};
    if (n < 2)
        return;
    uint64_t newest = r->last[(r->count - 1) % PEER_STATS_WINDOW].at_ns;
    uint64_t oldest = r->last[(r->count - n) % PEER_STATS_WINDOW].at_ns;
    if (now_ns - newest > (uint64_t)NS_PER_S || newest == oldest)
        return;
    for (uint64_t i = r->count - n; i < r->count; i++)
        bytes += r->last[i % PEER_STATS_WINDOW].bytes;
    double s = (double)(newest - oldest) / (double)NS_PER_S;
    out->packets = (double)n / s;
    out->bytes = (double)bytes / s;
}

void peer_stats_rates(struct peer_stats *s, struct engine_traffic *out)
{
    uint64_t now = clock_mono_ns(s->clock);
    pthread_mutex_lock(&s->lock);
    read_rate(&s->sent, now, &out->sent);
    read_rate(&s->received, now, &out->received);
    pthread_mutex_unlock(&s->lock);
}

struct follower_status peer_stats_follower(struct peer_stats *s, uint64_t id)
{
    struct follower_stats f = {.status.id = id};
    pthread_mutex_lock(&s->lock);
    for (unsigned i = 0; i < s->n; i++)
        if (s->followers[i].status.id == id)
            f = s->followers[i];
    pthread_mutex_unlock(&s->lock);
    if (f.timed == 0)
        return f.status;
    double mean = f.sum / (double)f.timed, spread = f.squares / (double)f.timed - mean * mean;
    f.status.mean_ms = mean;
    f.status.deviation_ms = spread > 0 ? sqrt(spread) : 0;
    return f.status;
}
