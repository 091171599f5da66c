/* v2: the words of the etcd v2 API: error codes, statuses, actions, methods. */
#pragma once

#include <stdbool.h>

enum v2_code {
    V2_OK = 0,
#define X(name, code, status, message) V2_##name = (code),
#include "base/proto/v2_errors.def"
#undef X
};

/* Message and HTTP status of a code; a code without an entry is 400 "". */
const char *v2_message(enum v2_code code);
int v2_status(enum v2_code code);

enum v2_action {
    V2_GET,
    V2_SET,
    V2_CREATE,
    V2_UPDATE,
    V2_COMPARE_AND_SWAP,
    V2_DELETE,
    V2_COMPARE_AND_DELETE,
    V2_EXPIRE, /* the last one that events have */
    V2_RENEW,  /* of a lease; only in an answer */
};

/* The word in an event: "get", "set", "compareAndSwap" … */
const char *v2_action_name(enum v2_action action);

static inline bool v2_action_removes(enum v2_action action)
{
    return action == V2_DELETE || action == V2_COMPARE_AND_DELETE || action == V2_EXPIRE;
}

enum v2_method {
    V2_M_GET,
    V2_M_HEAD,
    V2_M_PUT,
    V2_M_POST,
    V2_M_DELETE,
    V2_M_PATCH, /* only to add to a number: incr */
    V2_M_OPTIONS,
    V2_M_OTHER,
};

/* The cause of error 300 while a server stops. */
#define V2_SERVER_STOPPED "etcdserver: server stopped"

/* Causes of error 300. copse's client retries a request if the cause begins with these words, also
 * in earlier releases, so they must never change. */
#define V2_TOO_MANY_REQUESTS "etcdserver: too many requests"
#define V2_NO_FREE_MEMORY    V2_TOO_MANY_REQUESTS " for the free memory"
