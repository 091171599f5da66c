#include "cluster/engine/requests/watches.h"

#include "cluster/engine/common/mail.h"
#include "data/store/store.h"
#include "data/store/trial_table.h"

static void open_watch(struct hub *hub, const struct watch_begin *now, struct watch *w)
{
    w->etcd_index = now->etcd_index;
    w->raft_index = now->raft_index;
    w->raft_term = now->raft_term;
    if (w->subscription.after == WATCH_FROM_NOW)
        w->subscription.after = now->etcd_index;
    w->oldest = hub_oldest(hub);
    w->past = hub_newest_past(hub);
    w->code = V2_OK;
    if (now->loading || (now->is_outage && !w->subscription.outlasts_outage))
        w->code = V2_RAFT_INTERNAL;
    else if (w->subscription.after + 1 < w->oldest)
        w->code = V2_EVENT_INDEX_CLEARED;
    else
        hub_subscribe(hub, &w->subscription);
    w->opened(w);
    if (w->code != V2_OK)
        return;
    const struct watcher *last = &w->subscription.watchers[w->subscription.n_watchers - 1];
    if (last->for_trials && trial_table_has_machine(store_trials(now->store), last->path))
        hub_tell_trial(&w->subscription);
}

unsigned watches_serve(struct mail_queue *waiting, struct hub *hub, const struct watch_begin *now)
{
    struct mail_queue all = mail_queue_take_all(waiting);
    unsigned opened = 0;
    for (struct mail *mail; (mail = mail_queue_take(&all)) != NULL;) {
        struct watch *watch = CP_CONTAINER_OF(mail, struct watch, mail);
        if (mail->kind == MAIL_UNWATCH) {
            hub_cancel(hub, &watch->subscription);
            watch->closed(watch);
        } else if (opened < LIMIT_WATCHES_A_TURN || now->last_turn) {
            open_watch(hub, now, watch);
            opened++;
        } else {
            mail_queue_add(waiting, mail);
        }
    }
    return opened;
}

static void end_leaderless(struct subscription *s)
{
    struct watch *w = CP_CONTAINER_OF(s, struct watch, subscription);
    w->why_ended = V2_RAFT_INTERNAL;
    w->ended(w);
}

void watches_end(struct hub *hub)
{
    hub_end(hub, UINT64_MAX, end_leaderless);
}

void watches_end_for_outage(struct hub *hub)
{
    hub_end_for_outage(hub, end_leaderless);
}

void watches_lose(struct subscription *s)
{
    struct watch *w = CP_CONTAINER_OF(s, struct watch, subscription);
    w->why_ended = V2_EVENT_INDEX_CLEARED;
    w->ended(w);
}
