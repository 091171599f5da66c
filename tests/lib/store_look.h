/* What only tests want of the store. Compile it with the same switches as the store. */
#pragma once

#include "data/store/event_list.h"
#include "data/store/store.h"

/* Asserts every invariant of the open version, and of the memory around it. */
void store_check(const struct store *s);

/* A list that shares the N events. */
struct event_list event_list_of(struct event *const *events, size_t n);
