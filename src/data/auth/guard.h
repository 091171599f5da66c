/* guard: proves passwords and hashes new ones, on a few threads of its own (bcrypt takes some 50 ms
 * of a processor); remembers what was proven; and keeps those who guess from using them up.
 * Random passwords have their own queue and thread. So a fleet that signs in after a restart does
 * not delay people, and their slow hashes do not delay the fleet. Any thread.
 *
 * The time of a refusal must not reveal whether the user exists, or what kind of password it has.
 * So each refusal comes GUARD_REFUSAL_MS after its guard_ask, or when its check ends if that is
 * later. */
#pragma once

#include "base/buf.h"
#include "base/err.h"
#include "base/mailbox.h"
#include "base/proto/limits.h"
#include "data/auth/proven.h"

#define GUARD_REFUSAL_MS 250 /* several slow hashes */

struct guard;

enum secret_task { SECRET_CHECK, SECRET_HASH };

/* One task on its way. The caller's, the guard's from guard_ask until done(). */
struct secret {
    struct mail mail; /* the caller's, and the guard's while it has the task */
    void *owner;      /* the caller's own */
    enum secret_task task;
    bool is_quick;                   /* the password is random. For a CHECK, the guard sets this */
    struct buf user;                 /* CHECK: who it is said to be */
    struct buf address;              /* CHECK: where from */
    struct buf password;             /* wiped by secret_free */
    char hash[LIMIT_HASH_BYTES + 1]; /* CHECK: the account's, if any; HASH: the outcome */
    bool ok;
    /* A thread of the guard's: gives the task back. */
    void (*done)(struct secret *s);

    /* The guard's own, for a CHECK. */
    struct proven_mark mark;   /* of user, password and hash */
    struct proven_mark client; /* of user, address and hash */
    bool has_logged_in;        /* the client had proven the password before it asked */
    bool has_taken_try;
    bool was_wrong;           /* an equal check has failed before */
    uint64_t refusal_ns;      /* monotonic: it is not refused before */
    struct secret *next_open; /* among the checks that wait or are under way */
    struct secret *next_twin; /* among the equal checks that share the outcome of the first */
};

struct secret *secret_new(enum secret_task task, struct span password);
/* NULL is fine. */
void secret_free(struct secret *s);

int guard_new(struct guard **out, struct err *e) CP_MUST_CHECK;
/* Takes no more, and gives back undone, soon, what waits: a stop does not last as long as it would
 * take. */
void guard_end(struct guard *g);
/* After guard_end: until its threads have ended; nobody is spoken to afterwards. */
void guard_join(struct guard *g);
/* Every task has been given back. NULL is fine. */
void guard_free(struct guard *g);

/* Who a request says it is. */
struct guard_claim {
    struct span user, password, address;
    struct span hash; /* the account's, or empty if there is no such user */
};

enum guard_answer {
    GUARD_PROVEN, /* the password is right */
    GUARD_TAKEN,
    GUARD_TOO_MANY, /* wrong passwords for this name, or from this address */
    GUARD_FULL,     /* tasks wait already, in all or from this address */
};
/* With GUARD_TAKEN, *CHECK is a task to pass to guard_ask.
 *
 * A new password costs a try, which comes back if the password is right. A repeated one costs none,
 * whether it is proven, known to be wrong, or being checked. So a crowd of one user can come to a
 * member that has just started, and programs with an old password do not lock out the new one.
 *
 * An address that has logged in under a name has its own tries for it, and no other limit, so that
 * a guesser elsewhere cannot shut it out. Any other address needs one of its own tries, one of
 * those that all such addresses share for the name, and a place in the queue.
 *
 * The limits are applied before the password is looked at. Otherwise the answer would tell the
 * right password from the others at any rate. Only a proven random password is exempt, because it
 * cannot be guessed. */
enum guard_answer guard_admit(struct guard *g, const struct guard_claim *claim,
                              struct secret **check);
/* Takes S, unless false: too many wait. */
bool guard_ask(struct guard *g, struct secret *s) CP_MUST_CHECK;

struct guard_stats {
    uint64_t right, wrong; /* passwords that had to be proven */
    uint64_t throttled, refused;
    uint64_t waiting;
};
void guard_stats(struct guard *g, struct guard_stats *out);
