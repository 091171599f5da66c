/* Keeps calls working while name look-ups are slow, as when the first name server is down.
 *
 * Usually libcurl looks a name up for each call, since a member may come back at another address,
 * and we only note where that led. Once a call has run out of time in its look-up, the name is
 * slow. Calls then use its last known addresses, while a thread looks it up without a time limit
 * and stores the late answer. The first quick answer ends that. Any thread may call these
 * functions. */
#pragma once

#include <stdbool.h>

#define SLOW_NAMES_MAX             256 /* beyond it, older names are forgotten */
#define SLOW_NAMES_HOST_BYTES      256
#define SLOW_NAMES_ADDRESSES_BYTES 256

/* Returns true if `host` is slow or taken over, and its addresses are known. They have the form of
 * CURLOPT_RESOLVE. */
bool slow_names_find(const char *host, char addresses[SLOW_NAMES_ADDRESSES_BYTES]);
/* A call has connected to `host` at this numeric address. */
void slow_names_reached(const char *host, const char *address);
/* A call has run out of time while it looked `host` up. Returns whether addresses are known. If
 * none are, it waits up to `wait_s` for them. */
bool slow_names_timed_out(const char *host, unsigned wait_s);
/* For a libcurl that cannot end a call during its look-up, so that a dead name server would block
 * all calls. From now on only our thread looks `host` up, and each call uses the last answer. If
 * there is none, and the name is not slow, this waits a moment for one. */
void slow_names_take_over(const char *host);
