/* hub: who waits for which path. It appends the events of a new version to the feeds of the watched
 * paths, wakes their subscribers (subscription.h), and keeps the history. Engine thread only,
 * unless marked. Knows nothing of HTTP, JSON or raft.
 *
 * Writes never wait for subscribers, so a window bounds the memory of the feeds. The hub counts the
 * bytes that it appends. A subscriber whose oldest unread event is more than a window behind that
 * count is too slow, and releases its events. One publish counts as two thirds of the window at
 * most, so that a transaction of any size reaches those who keep up. No subscriber can react
 * within a turn. So if one turn fills the whole window, the feeds get a gap instead of its further
 * events. In both cases, the subscriber continues from the history. */
#pragma once

#include "data/watch/subscription.h"

struct hub;

/* Did a node stand at PATH (clean, absolute) just before the running hub_publish, that is in the
 * version before the first of its events? E is the deletion of a directory above PATH. What the
 * events of the same publish made or removed is the hub's own business: the answer is about the
 * version before them, always. */
typedef bool hub_existed(void *ctx, const struct event *e, struct span path);

/* The newest EVENTS (≥ 1) of history are kept, and of these no more than fit into BYTES of paths
 * and JSON (0: no bound), but always the newest one. EXISTED is called from hub_publish only; NULL:
 * nobody below a deleted directory is told. */
struct hub *hub_new(size_t events, size_t bytes, hub_existed *existed, void *ctx);
/* Changes BYTES. From now on, an event above EVENT_BYTES is not kept, even as the newest one. */
void hub_limit_history(struct hub *h, size_t bytes, size_t event_bytes);
/* Sets the size of the window. Until then there is no bound. */
void hub_limit_window(struct hub *h, size_t bytes);
/* Forgets the watchers that are left. */
void hub_free(struct hub *h);

/* The events between two versions, in index order and all of them (refreshes too); shares them.
 * While it runs, EXISTED must be able to look into the version before: call it before
 * store_publish, or hold a pin taken before. Indexes that gave no event may lie between. An event
 * without JSON leaves a gap in the feeds, and clears the history. */
void hub_publish(struct hub *h, struct event *const *events, size_t n);
/* Readers can see what was published: from now on hub_past gives it. */
void hub_show(struct hub *h);
/* Once a turn, after hub_show and before hub_subscribe: wakes the subscribers that have news. */
void hub_wake(struct hub *h);
/* An index without event. */
void hub_skip(struct hub *h, uint64_t index);
/* The history begins anew behind LAST: all up to it is cleared. For a tree that came whole, without
 * its history, and to forget old values. */
void hub_reset(struct hub *h, uint64_t last);

/* Wakes S with NEWS_TRIAL. */
void hub_tell_trial(struct subscription *s);
/* The same at the next hub_wake, for all that wait for trials at REPORT. */
void hub_announce_trial(struct hub *h, struct span report);

/* Gives no further events to the subscriptions whose first index of interest is before INDEX, and
 * calls ENDED for each; it must not call the hub. They may read the events that they have, and
 * still need hub_cancel. */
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
/* Events up to this one are for hub_past; hub_subscribe hands over the later ones. */
uint64_t hub_newest_past(const struct hub *h);
/* Any thread: gives a reference to the first full block with an event above AFTER; NULL if there is
 * none, or if AFTER + 1 < *OLDEST: then events behind AFTER are lost. */
struct event_block *hub_past(struct hub *h, uint64_t after, uint64_t *oldest);
/* Any thread: would S have been told of a past event? Nobody knows any more what stood below a
 * removed directory: there every path counts (quirk: watch-history-delete-parent). */
bool hub_matches(const struct subscription *s, const struct event *e);
/* Any thread: does W hear of changes to PATH itself? */
bool watcher_covers(const struct watcher *w, struct span path);

/* Sets S->recent to its events above S->after that are not for hub_past, and registers S. One that
 * is no stream gets only the first of these events, and is then not registered. */
void hub_subscribe(struct hub *h, struct subscription *s);
/* Forgets S; fine when it is not registered. */
void hub_cancel(struct hub *h, struct subscription *s);
size_t hub_watchers(const struct hub *h);
