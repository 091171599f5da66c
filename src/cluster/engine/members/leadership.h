/* leadership: who leads. A leader hands over when it is stopped, or when its disk holds everybody
 * up. Engine thread unless said. */
#pragma once

#include <pthread.h>
#include <stdatomic.h>
#include <stdbool.h>
#include <stdint.h>

struct engine_env;

struct leadership {
    const struct engine_env *env;
    atomic_bool stopping; /* any thread sets: this member shall not lead any more */
    pthread_mutex_t lock;
    pthread_cond_t changed;
    /* guarded by lock */
    bool stepped_down; /* stopping was obeyed */
    uint64_t leader;   /* 0: none */
    int64_t since_ns;  /* wall clock */
    /* engine only */
    uint64_t elections; /* leaders that were seen since the start */
    uint64_t stuck_lsn; /* as far as the log is durable, … */
    uint64_t stuck_ms;  /* … since when; 0: it is not behind */
    uint64_t retry_ms;  /* stopping: not before this is leadership offered again, … */
    uint64_t rest_ms;   /* … nor before this because of the disk */
};

/* From consensus: LEADER leads; 0: nobody. */
void leadership_follow(struct leadership *l, uint64_t leader);
/* Hands over where that is due. APPENDED: the newest record of the log. */
void leadership_turn(struct leadership *l, uint64_t appended);
/* When a turn is due for it, monotonic ms; UINT64_MAX: not by time. */
uint64_t leadership_deadline_ms(const struct leadership *l);

/* Any thread: who leads, or 0, and since when (wall clock). */
uint64_t leadership_leader(struct leadership *l, int64_t *since_ns);
/* Any thread: asks this member to hand over in its next turns. */
void leadership_step_down(struct leadership *l);
/* Any thread: waits until it does not lead any more, leadership_patience_ms() at most. */
void leadership_wait(struct leadership *l);
uint64_t leadership_patience_ms(const struct leadership *l);
