#pragma once

#include "data/watch/hub.h"
#include "subscriber.h"
#include "test.h"

/* As a client continues behind S->after: calls HEAR for the past events, and subscribes. */
enum v2_code listen_from(struct hub *h, struct subscription *s, subscriber_hear *hear,
                         uint64_t *oldest);
