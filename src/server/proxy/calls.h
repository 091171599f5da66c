/* calls: calls to members, any number at a time, in the event loop of an httpd worker. Its thread
 * only. */
#pragma once

#include "net/call/call.h"
#include "net/httpd/httpd.h"
#include "server/proxy/addresses.h"

#define CALLS_CONNECT_MS 1000L /* then the next member is asked */

struct calls;

/* SELF is never called. */
int calls_new(struct calls **out, const struct addresses *self, struct err *e) CP_MUST_CHECK;
/* After httpd_start. 0 or -errno. */
int calls_attach(struct calls *s, struct httpd_worker *w) CP_MUST_CHECK;
/* All calls have ended. NULL is fine. */
void calls_free(struct calls *s);

/* Starts C. DONE is called when it is over; it may call call_fini, and begin others. */
void calls_begin(struct calls *s, struct call *c, long connect_ms, void (*done)(struct call *c));
/* For the write callback of C, which must return the result. No more is read until calls_resume. */
size_t calls_pause(struct call *c);
/* May call the write callback. Returns false if the call cannot go on. */
bool calls_resume(struct call *c) CP_MUST_CHECK;
/* Tells the member that no more will be sent; its response still comes. Returns false, and does
 * nothing, until the whole request with its BODY_BYTES has been sent. libcurl has no function for
 * this, so its socket is shut down. tests/system/proxy/proxy.py has a test for that. */
bool calls_end_output(struct call *c, size_t body_bytes);
/* Could the member not be reached? False: it may have got the request. */
bool call_was_not_sent(CURLcode rc);
