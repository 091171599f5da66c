/* turns: who runs the turns of the engine, one thread at a time. The engine's own thread does, and
 * sleeps in between. While it sleeps, a thread that brings work may borrow a turn and run it
 * itself, because waking another thread takes longer than a small turn. */
#pragma once

#include "base/clock.h"
#include "base/mailbox.h"

#include <pthread.h>

/* A turn is borrowed only if it is short: */
#define TURNS_MAIL       64    /* messages in the mailbox, at most */
#define TURNS_MAIL_BYTES 65536 /* in a write, at most */
#define TURNS_WRITES     256   /* under way, at most; each takes 2 us */

struct turns {
    struct mailbox *box; /* fixed: the engine's */
    const struct clock *clock;
    atomic_bool calm;     /* few writes are under way */
    pthread_mutex_t lock; /* held during a turn */
    /* Guarded by lock. */
    bool open;        /* turns may be borrowed */
    uint64_t wake_ns; /* when the engine's thread wakes without mail, monotonic */
};

/* The engine's own thread: all turns until turns_end are its own, except while it sleeps. */
void turns_begin(struct turns *t);
void turns_end(struct turns *t);
/* Sleeps until mail comes, or DEADLINE_NS (monotonic; UINT64_MAX: never; 0: not at all). */
void turns_sleep(struct turns *t, uint64_t deadline_ns);

/* In every turn: how many writes are under way, and the bytes that wait for the log thread. */
void turns_note_load(struct turns *t, uint64_t writes, size_t log_bytes);

/* For a thread that has left mail, and for the log thread after a sync. Neither waits here.
 * True: the next turn is the caller's, up to turns_give_back. False: the engine's thread takes it. */
bool turns_borrow_for_mail(struct turns *t) CP_MUST_CHECK;
bool turns_borrow_for_log(struct turns *t, size_t log_bytes) CP_MUST_CHECK;
/* DEADLINE_NS: when the next turn is due, as for turns_sleep. */
void turns_give_back(struct turns *t, uint64_t deadline_ns);
