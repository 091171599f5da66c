/* http_calls: reaches a discovery service over HTTP, by libcurl. One thread. */
#pragma once

#include "server/discovery/discovery.h"

struct http_calls {
    const char *url;     /* of the token, without a slash at the end */
    const char *ca_file; /* authorities for https; "": the system's */
};

/* discovery_calls.ask; CTX: the struct http_calls. */
int http_calls_ask(void *ctx, const struct discovery_request *rq, struct discovery_reply *out,
                   struct err *e) CP_MUST_CHECK;
