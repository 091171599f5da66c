/* What the simulators share: numbers that a seed repeats, and the events that are going to happen.
 * Tests name seeds that show certain faults, so neither the numbers nor the order may change. */
#pragma once

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

/* *STATE must not be 0. */
uint64_t simulation_random(uint64_t *state);
/* Adds V to the hash H. */
uint64_t sim_mix(uint64_t h, uint64_t v);

#define AGENDA_EVENT_BYTES 48

/* A heap of events by time. Those of the same time keep their order. Starts zeroed. */
struct agenda {
    struct agenda_entry {
        uint64_t at, order;
        char event[AGENDA_EVENT_BYTES];
    } *entries; /* the first is the next */
    size_t n, capacity;
    uint64_t pushed;
};

/* Both copy the event. */
void agenda_push(struct agenda *a, uint64_t at, const void *event, size_t bytes);
bool agenda_pop(struct agenda *a, void *event, size_t bytes);
void agenda_fini(struct agenda *a);
