/* hub: who waits for which path; hands each of them the events of a new version; keeps the history.
 * Engine thread only, unless marked. Knows nothing of HTTP, JSON or raft: a subscription is a few
 * paths and a push callback. */
#pragma once

#include "base/list.h"
#include "base/proto/v2.h"
#include "base/span.h"
#include "data/store/event_list.h"

struct hub;

/* One path of a subscription. */
struct watcher {
    struct list place;                 /* hub: among the watchers of its path */
    struct hub_path *node;             /* hub */
    struct subscription *subscription; /* hub */
    struct span path; /* subscriber's bytes, alive while subscribed; clean, absolute */
    bool recursive;
    bool hidden; /* recursive: below names that begin with _, too */
    /* The path is the report of a machine. It hears of no change, only of hub_announce_trial. Only
     * the last watcher of a stream may be such a one. */
    bool for_trials;
};

/* Whoever waits for events. The hub keeps it and its watchers from hub_subscribe until hub_cancel,
 * or until a one-shot subscription has got its event (registered is then false and the hub has
 * forgotten it). */
struct subscription {
    struct watcher *watchers;
    unsigned n_watchers; /* one-shot: 1 */
    uint64_t after;      /* only events with a higher index; grows with those that were pushed */
    bool stream;         /* gets more than one event */
    bool any_removal;    /* hears that a directory above was removed even if its node never stood */
    bool outlasts_outage; /* hub_end_for_outage leaves it alone */
    bool registered;     /* hub: true while the hub holds it */
    /* Called for each event, once and in order, on the engine thread; must not call the hub. Shares
     * EVENT (ref it to keep it). */
    void (*push)(struct subscription *s, struct event *event);
};

/* Did a node stand at PATH (clean, absolute) just before the running hub_publish, that is in the
 * version before the first of its events? E is the deletion of a directory above PATH. What the
 * events of the same publish made or removed is the hub's own business: the answer is about the
 * version before them, always. */
typedef bool hub_existed(void *ctx, const struct event *e, struct span path);

/* The newest EVENTS (≥ 1) of history are kept, and of these no more than fit into BYTES of paths
 * and JSON (0: no bound), but always the newest one. EXISTED is called from hub_publish only; NULL:
 * nobody below a deleted directory is told. */
struct hub *hub_new(size_t events, size_t bytes, hub_existed *existed, void *ctx);
/* Changes BYTES. */
void hub_limit_history(struct hub *h, size_t bytes);
/* Forgets the watchers that are left. */
void hub_free(struct hub *h);

/* The events between two versions, in index order and all of them (refreshes too); shares them.
 * While it runs, EXISTED must be able to look into the version before: call it before
 * store_publish, or hold a pin taken before. Indexes that gave no event may lie between. */
void hub_publish(struct hub *h, struct event *const *events, size_t n);
/* Readers can see what was published: from now on hub_past gives it. */
void hub_show(struct hub *h);
/* An index without event. */
void hub_skip(struct hub *h, uint64_t index);
/* The history begins anew behind LAST: all up to it is cleared. For a tree that came whole, without
 * its history. */
void hub_reset(struct hub *h, uint64_t last);

/* Pushes an event with the action V2_GET, and no index. */
void subscription_tell_trial(struct subscription *s);
/* The same for all that wait for trials at REPORT. */
void hub_announce_trial(struct hub *h, struct span report);

/* Forgets all subscriptions whose first index of interest is before INDEX, and calls ENDED for
 * each; it must not call the hub. */
void hub_end(struct hub *h, uint64_t index, void (*ended)(struct subscription *s));
/* The same for all subscriptions without `outlasts_outage`. */
void hub_end_for_outage(struct hub *h, void (*ended)(struct subscription *s));

/* Gives what the history keeps: all events from index *OLDEST on. */
struct event_list hub_history(struct hub *h, uint64_t *oldest);
/* Before anything else: a history from OLDEST to LAST with the N events of it; shares them. */
void hub_restore(struct hub *h, uint64_t oldest, uint64_t last, struct event *const *events,
                 size_t n);

/* Events from here on are all kept. */
uint64_t hub_oldest(const struct hub *h);
/* For how long they have been, as far as this process has seen. Give the time once a turn. */
uint64_t hub_history_ms(struct hub *h, uint64_t now_ms);
/* Events up to this one are for hub_past; hub_subscribe pushes those behind it. */
uint64_t hub_newest_past(const struct hub *h);
/* Any thread: gives a reference to the first full block with an event above AFTER; NULL if there is
 * none, or if AFTER + 1 < *OLDEST: then events behind AFTER are lost. */
struct event_block *hub_past(struct hub *h, uint64_t after, uint64_t *oldest);
/* Any thread: would S have been told of a past event? Nobody knows any more what stood below a
 * removed directory: there every path counts (quirk: watch-history-delete-parent). */
bool hub_matches(const struct subscription *s, const struct event *e);
/* Any thread: does W hear of changes to PATH itself? */
bool watcher_covers(const struct watcher *w, struct span path);

/* Pushes the events above S->after that are not for hub_past, then registers S. One-shot: the first
 * match is pushed and S is not registered. Returns how many events it has looked at: EVENT_BLOCK at
 * most. */
unsigned hub_subscribe(struct hub *h, struct subscription *s);
/* Forgets S; fine when it is not registered. */
void hub_cancel(struct hub *h, struct subscription *s);
size_t hub_watchers(const struct hub *h);
