#include "cluster/engine/watches.h"

#include "cluster/engine/engine.h"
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
    if (now->leaderless)
        w->code = V2_RAFT_INTERNAL;
    else if (w->subscription.after + 1 < w->oldest)
        w->code = V2_EVENT_INDEX_CLEARED;
    w->opened(w);
    if (w->code != V2_OK)
        return;
    (void)hub_subscribe(hub, &w->subscription);
    const struct watcher *last = &w->subscription.watchers[w->subscription.n_watchers - 1];
    if (last->for_trials && trial_table_has_machine(store_trials(now->store), last->path))
        subscription_tell_trial(&w->subscription);
}

static void close_watch(struct hub *hub, struct watch *w)
{
    hub_cancel(hub, &w->subscription);
    w->closed(w);
}

void watches_add(struct watches *w, struct mail *mail)
{
    mail->next = NULL;
    if (w->first == NULL)
        w->first = mail;
    else
        w->last->next = mail;
    w->last = mail;
}

unsigned watches_serve(struct watches *w, struct hub *hub, const struct watch_begin *now)
{
    struct mail *mail = w->first;
    unsigned opened = 0;
    *w = (struct watches){0};
    while (mail != NULL) {
        struct mail *next = mail->next;
        struct watch *watch = CP_CONTAINER_OF(mail, struct watch, mail);
        if (mail->kind == MAIL_UNWATCH) {
            close_watch(hub, watch);
        } else if (opened < LIMIT_WATCHES_A_TURN || now->last_turn) {
            open_watch(hub, now, watch);
            opened++;
        } else {
            watches_add(w, mail);
        }
        mail = next;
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

void watches_lose(struct subscription *s)
{
    struct watch *w = CP_CONTAINER_OF(s, struct watch, subscription);
    w->why_ended = V2_EVENT_INDEX_CLEARED;
    w->ended(w);
}
