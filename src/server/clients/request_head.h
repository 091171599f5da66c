/* request_head: what Go's server refuses in a request's head and libmicrohttpd lets pass. The size
 * of the head is checked here too: libmicrohttpd answers one that is too large with a page of its
 * own, or closes the connection without an answer. */
#pragma once

#include "server/clients/request.h"

struct request_refusal {
    int status;       /* 0: nothing to refuse */
    const char *text; /* body of a bare reply, static; NULL: an ordinary reply without body */
    bool too_long;    /* there may be no room for a reply */
};

/* Checks method, target and headers; sets method, http10, path_query and content_type of K.
 * *length is the announced body length, 0 when there is none. */
struct request_refusal request_head_check(struct request *k, const char *method,
                                          const char *version, uint64_t *length);
