/* engine: the only writer. One turn takes all that waits in its mailbox, submits it as one batch to
 * consensus, applies what is committed, renders events, publishes the version, hands events to the
 * hub, and completes the requests. Other threads talk to it through engine_propose, engine_watch
 * and engine_unwatch, and read through store_pin. "Engine thread" is whichever runs the turn: the
 * engine's own, or another while that sleeps (turns.h). */
#pragma once

#include "base/blob.h"
#include "base/buf.h"
#include "base/clock.h"
#include "base/err.h"
#include "base/mailbox.h"
#include "base/memory_budget.h"
#include "cluster/membership/initial_cluster.h"
#include "cluster/state/proposal.h"
#include "data/codec/render.h"
#include "data/store/store.h"
#include "data/watch/hub.h"
#include "storage/disk/datadir.h"
#include "storage/disk/diskio.h"

#include <stdatomic.h>

struct dump;       /* data/codec/dump.h */
struct lease_list; /* data/store/lease_list.h */
struct trial_list; /* cluster/state/trials.h */
struct engine;
struct member_table;
struct frame; /* cluster/wire/frame.h */
struct wire;  /* cluster/wire/transport.h */

#define ENGINE_TRAILING 5000u
#define ENGINE_FORGET   4096u

struct engine_conf {
    const struct datadir *dir; /* open; outlives the engine */
    uint64_t cluster_id, member_id;
    uint64_t founding_id; /* founding.h; 0: none yet */
    /* The members as this one is told at its start, itself too, in any order: with joins false
     * those of a new cluster, each of which is started with the same; else those that are there
     * already and where to find them, until it finds itself in its own log. Outlives the engine.
     * With joins false without effect when the directory holds a member already. */
    bool joins;
    unsigned n_founders;
    const struct founder *founders;
    /* Of the members that the directory knows, only this one is left: it goes on alone with the
     * data. */
    bool force_new;
    /* Called before force_new removes any of these members. An error fails the start. May be NULL. */
    int (*check_force)(void *ctx, const struct member_table *members, struct err *e);
    /* Not empty: as leader, this member turns accounts on if they are off. Root gets the password
     * with this hash, and guests get no rights. */
    struct span root_hash;
    const struct wire *wire; /* NULL: there are no other members, nor will there be */
    struct span name;
    const struct span *peer_urls, *client_urls; /* advertised */
    unsigned n_peer_urls, n_client_urls;
    unsigned heartbeat_ms, election_ms;
    uint64_t snapshot_count;    /* applied entries between snapshots */
    unsigned snapshot_trailing; /* entries kept in memory behind a snapshot, for members that
                                   lag a little; 0: ENGINE_TRAILING */
    unsigned forget_entries;    /* applied entries that a member alone keeps in memory, at most;
                                   0: ENGINE_FORGET */
    uint64_t segment_bytes;     /* of the log; 0: as storage/disk/wal.h says */
    size_t history_events, history_bytes; /* bytes 0: no bound */
    struct memory_budget *memory;         /* NULL: no limit, and no reports to other members */
    const char *version;                  /* of the program, for those reports */
    const struct clock *clock;
    const struct diskio *io;
    /* Engine thread, once a turn, after all done() and watch callbacks of the turn: pass on what
     * was gathered. Watches were told of everything up to INDEX. */
    void (*turn_end)(void *ctx, uint64_t index);
    /* Engine thread: the cluster goes on without this member, for good; the process should end. May
     * be NULL. */
    void (*removed)(void *ctx);
    /* Engine thread, once: the member has got its founding id. NULL: it never gets one. */
    void (*keep_founding)(void *ctx, uint64_t id);
    void *ctx;
    /* No threads, for simulation: whoever started it calls engine_step, and wal_step,
     * wal_spare_step and job_step for those beside it. */
    bool stepped;
};

/* Replays the log, takes part, publishes this member's name and URLs. Returns once the member can
 * serve. */
int engine_start(struct engine **out, const struct engine_conf *conf, struct err *e) CP_MUST_CHECK;
/* Answers everything that waits with ERR_STOPPED's v2 error, makes the log durable, ends the
 * thread, frees. No request may come in any more. */
void engine_stop(struct engine *e);
/* The same, but E stays: for a process that ends. To free the tree takes a second for a few million
 * keys; the system takes all of it at once. */
void engine_halt(struct engine *e);

/* Of a leader of several: hands over to another member, and waits until that leads or a while has
 * passed. Before the wire goes; any thread. Nothing to do is fine. */
void engine_hand_over(struct engine *e);

/* Stepped: one turn of the engine. */
void engine_step(struct engine *e);
/* Stepped: when a turn is due though nothing comes, in monotonic time; UINT64_MAX: never. */
uint64_t engine_deadline_ns(struct engine *e);

/* Kinds of mail the engine takes. */
enum {
    MAIL_PROPOSAL = 1,
    MAIL_WATCH,
    MAIL_UNWATCH,
    MAIL_SNAPSHOT, /* these four: its own */
    MAIL_INSTALL,
    MAIL_NOTE,
    MAIL_TIME_NOTE,
    MAIL_READ,
    MAIL_FRAME,
    MAIL_REFUSAL, /* a frame: to be sent */
    MAIL_LOST,
    MAIL_LEVEL,
    MAIL_OTHER_FOUNDING,
    MAIL_REMOVED,
    MAIL_URLS,
};

/* Takes *P (NULL afterwards); false when too many wait: *P then stays. A command that not every
 * member knows ends with V2_NOT_SUPPORTED. */
bool engine_propose(struct engine *e, struct proposal **p) CP_MUST_CHECK;

/* A watch on its way in, later the watch itself. */
struct watch {
    struct mail mail;
    void *owner;                      /* the caller's own */
    struct subscription subscription; /* set by the caller, but for what is the hub's */
    enum v2_code code; /* V2_OK; EVENT_INDEX_CLEARED: events are lost, all from oldest on are there;
                          RAFT_INTERNAL: there has been no leader for long */
    enum v2_code why_ended; /* one of the last two; set before ended() */
    uint64_t oldest;
    uint64_t past;                              /* events up to this index are for engine_past */
    uint64_t etcd_index, raft_index, raft_term; /* as of the start of the watch */
    /* Engine thread: subscribed or refused. Events behind `past` are pushed from then on. */
    void (*opened)(struct watch *w);
    /* Engine thread, after opened(): no push follows. It is given back by engine_unwatch all the
     * same. */
    void (*ended)(struct watch *w);
    /* Engine thread, after engine_unwatch: the hub holds it no more, no push follows; gives it
     * back. */
    void (*closed)(struct watch *w);
};

/* subscription.after may be WATCH_FROM_NOW. False when too many wait. */
#define WATCH_FROM_NOW UINT64_MAX
bool engine_watch(struct engine *e, struct watch *w) CP_MUST_CHECK;
/* Only after opened(). Never refused. Not needed for a one-shot subscription that has got its
 * event.
 */
void engine_unwatch(struct engine *e, struct watch *w);

/* Any thread: past events, as hub_past gives them. Readers can see what they tell. */
struct event_block *engine_past(struct engine *e, uint64_t after, uint64_t *oldest);

/* A read that waits until this member has what it asks for. Linearizable: everything that was
 * committed anywhere when it began. Owned by the caller, by the engine until done(). */
struct quorum_read {
    struct mail mail;
    void *owner;        /* the caller's own */
    bool is_catch_up;   /* the caller's own */
    bool any_state;     /* min_index is all it asks for: it need not be linearizable */
    uint64_t min_index; /* the store's index that it waits for, too; 0: any */
    bool has_timeout;   /* else the time limit of a write */
    uint32_t timeout_s;
    atomic_bool abandoned; /* any thread: nobody waits for it any more. It is given back soon */
    uint64_t deadline_ns;  /* monotonic; set by engine_read */
    uint64_t index;        /* engine: it may run once this is applied */
    uint64_t question;     /* engine: the number of the first one that was put after it came */
    /* May be NULL. Engine thread, before done() with V2_OK: for engine_dump. */
    void (*confirmed)(struct quorum_read *r);
    void *reader; /* the caller's own, for that */
    /* Outcome */
    enum v2_code code; /* V2_OK, or V2_RAFT_INTERNAL with a cause */
    struct buf cause;  /* owned by the read */
    /* Engine thread: gives the read back. */
    void (*done)(struct quorum_read *r);
};

/* False when too many wait. */
bool engine_read(struct engine *e, struct quorum_read *r) CP_MUST_CHECK;
/* The newest state as a snapshot holds it. */
struct engine_dump {
    struct dump *dump;
    const struct version *version; /* what it shows */
    int pin;                       /* keeps the version: store_pin_release after dump_free */
};
/* Engine thread, in confirmed() of a quorum read: gives OUT. False: too many versions are pinned
 * for long, or the state is about to be replaced. */
bool engine_dump(struct engine *e, struct engine_dump *out) CP_MUST_CHECK;
/* The same for the leases of now: gives OUT. */
void engine_leases(struct engine *e, struct lease_list *out);
/* The same for the trials. False: the state is about to be replaced. */
bool engine_trials(struct engine *e, struct trial_list *out) CP_MUST_CHECK;
/* Call this after engine_propose, engine_watch or engine_read, which do not wake the engine. It may
 * run a short turn with its callbacks, so the caller must hold no lock. Any thread. */
void engine_ring(struct engine *e);
/* What a peer sent; takes F. When too much waits, writes that it forwards are refused, and all else
 * is dropped. Any thread. */
void engine_receive(struct engine *e, struct frame *f);
/* Nobody listens any more at the URLs of PEER, which was there before: its process has ended. Any
 * thread. */
void engine_lost(struct engine *e, uint64_t peer);
/* PEER has opened a stream, and knows the feature levels up to LEVEL. Before what the stream
 * brings. Any thread. */
void engine_peer_level(struct engine *e, uint64_t peer, uint32_t level);
/* A stream of PEER names its URLS, separated by commas, as of the log entry INDEX. Copies them. Any
 * thread. */
void engine_peer_urls(struct engine *e, uint64_t peer, uint64_t index, struct span urls);
/* The stream that PEER opened last has ended. Any thread. */
void engine_peer_closed(struct engine *e, uint64_t peer);
/* PEER was refused because it belongs to another founding. Any thread. */
void engine_peer_other_founding(struct engine *e, uint64_t peer);
/* PEER says that this member was removed. Any thread. */
void engine_removed(struct engine *e, uint64_t peer);

/* Any thread. */
struct store *engine_store(struct engine *e);
uint64_t engine_raft_index(const struct engine *e);
uint64_t engine_raft_term(const struct engine *e);
uint64_t engine_cluster_id(const struct engine *e);
uint64_t engine_member_id(const struct engine *e);
bool engine_has_leader(const struct engine *e);
/* This member alone decides: what it can read now is the newest that anybody knows of, without
 * asking. */
bool engine_decides_alone(const struct engine *e);
/* The cluster's time now, ns since 1970. Goes back only where this member was ahead of the leader
 * while it did not hear it. */
int64_t engine_now_ns(const struct engine *e);
/* The wall clock minus that: what clients are shown is the sum. */
int64_t engine_wall_offset_ns(const struct engine *e);
static inline struct render_time engine_render_time(const struct engine *e)
{
    return (struct render_time){engine_now_ns(e), engine_wall_offset_ns(e)};
}
