/* proposal: a write on its way to the state machine, and what came of it. */
#pragma once

#include "base/blob.h"
#include "base/buf.h"
#include "base/mailbox.h"
#include "base/proto/v2.h"
#include "data/store/event.h"

struct accounts; /* data/store/account.h */

/* One write on its way. Owned by the caller, by the engine from engine_propose until done(). */
struct proposal {
    struct mail mail;
    void *owner;          /* the caller's own */
    struct blob *command; /* takes; encoded, address and stamp are filled in by the engine */
    /* May be NULL. Engine thread: what stands against it now, or NULL. It is asked again for a
     * while before the command is refused with that. */
    const char *(*objection)(const struct proposal *p);
    void *judge;          /* the caller's own, for that */
    bool is_heartbeat;    /* it may wait to share a write of the log: see renewals.h */
    uint64_t deadline_ns; /* monotonic; set by engine_propose */
    uint64_t term;        /* engine: in which it was sent to the leader; 0: not yet */
    uint64_t number;      /* engine: of the frame it was sent in; 0: it was sent here */
    /* Outcome */
    enum v2_code code;
    struct event *event; /* V2_OK: gives one reference */
    int64_t sum;         /* V2_OK of OP_INCR: the new number */
    struct buf cause;    /* refusals: owned by the proposal */
    uint64_t etcd_index; /* X-Etcd-Index and "index" of an error */
    uint64_t raft_index, raft_term;
    /* If set, the write was never proposed, and is turned away for this static reason. */
    const char *sickness;
    struct {               /* V2_OK of a command about members */
        int outcome;       /* enum member_outcome */
        uint64_t id;       /* the caller's until then */
        struct blob *info; /* of ADD, done: encoded COMMAND_MEMBER; gives one reference */
    } member;
    struct {
        int code;        /* V2_OK: enum account_code */
        struct buf what; /* of a refusal: which role or pattern; owned by the proposal */
        const struct accounts *after; /* V2_OK: as they are now; gives one reference */
    } account;
    struct { /* V2_OK of a transaction: what each operation of the list did */
        bool succeeded;
        unsigned n;
        struct event **results; /* gives one reference each, and the array */
    } txn;
    struct { /* V2_OK of a command about a history rule; `event` has the rule as JSON */
        bool created;
        uint64_t tree_bytes; /* what the rule would need to keep the removal of its directory */
    } history;
    uint64_t trial_id; /* V2_OK of a command about a trial */
    /* Engine thread: gives the proposal back. */
    void (*done)(struct proposal *p);
};
