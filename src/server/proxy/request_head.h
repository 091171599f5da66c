/* request_head: which headers go on to the other side, and how. */
#pragma once

#include "net/httpd/httpd.h"
#include "server/proxy/calls.h"

/* Does the header belong to one connection only? */
bool request_head_is_hop(struct span name);
/* Can it be sent on? False: it has bytes that no head may have. */
bool request_head_is_clean(struct httpd_conn *c);
/* Bytes of the body, as far as the head tells. */
uint64_t request_head_length(struct httpd_conn *c);
bool request_head_accepts_events(struct httpd_conn *c);
/* Gives the client's headers to CALL. */
void request_head_forward(struct httpd_conn *c, struct call *call);
