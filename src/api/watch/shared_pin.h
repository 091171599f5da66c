/* shared_pin: versions of the tree that are kept while streams send their state. There are
 * STORE_LONG_PINS at most, so streams that begin in the same second share one. Any thread. */
#pragma once

#include "data/store/store.h"

#include <pthread.h>

struct shared_pin {
    const struct version *version;
    uint64_t second; /* in which it was taken */
    int pin;
    unsigned holders;
};

struct shared_pins {
    pthread_mutex_t lock; /* of all that follows, and of the holders */
    struct shared_pin *newest;
};

void shared_pins_init(struct shared_pins *p);
/* Nobody may hold a pin any more. */
void shared_pins_fini(struct shared_pins *p);
/* A version that was current within SECOND (monotonic), at LEAST that old an index. SLOT: the
 * caller's own at the store, not pinned. NULL: too many versions are pinned. */
struct shared_pin *shared_pin_take(struct shared_pins *p, struct store *store, unsigned slot,
                                   uint64_t second, uint64_t least);
void shared_pin_release(struct shared_pins *p, struct store *store, struct shared_pin *pin);
