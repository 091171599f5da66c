/* fake_service: a discovery service without a network, and what happens to it while somebody waits
 * or sleeps. */
#pragma once

#include "server/discovery/discovery.h"
#include "test.h"

#define FAKE_ENTRIES 8
#define FAKE_PAUSES  16

struct fake_service {
    struct discovery_calls calls;
    const char *size; /* NULL: no such token */
    struct {
        char id[32], value[96];
        uint64_t created;
    } all[FAKE_ENTRIES];
    unsigned n;
    uint64_t index;
    int status; /* of the next UNWELL answers; 0: there is none */
    unsigned unwell;
    bool lose_answer; /* of the next PUT, which is done */
    /* Called when somebody waits for a change; the answer then is that of an event. NULL: the wait
     * ends at once with nothing. */
    void (*on_wait)(struct fake_service *f);
    unsigned puts, waits, told;
    unsigned pauses[FAKE_PAUSES], n_pauses;
};

void fake_service_init(struct fake_service *f, const char *size);
void fake_service_add(struct fake_service *f, const char *id, const char *value);
void fake_service_remove(struct fake_service *f, const char *id);
