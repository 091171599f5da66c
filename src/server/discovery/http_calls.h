/* http_calls: reaches a discovery service over HTTP, by libcurl. One thread. */
#pragma once

#include "server/discovery/discovery.h"

/* discovery_calls.ask. For https it trusts the authorities of the system. */
int http_calls_ask(void *ctx, const struct discovery_request *rq, struct discovery_reply *out,
                   struct err *e) CP_MUST_CHECK;
