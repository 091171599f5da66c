/* calls: calls to members, any number at a time, in the event loop of an httpd worker. Its thread
 * only. */
#pragma once

#include "net/httpd/httpd.h"
#include "server/peer/outgoing_request.h"
#include "server/proxy/addresses.h"

struct calls;

struct call {
    CURL *easy; /* NULL: none is under way */
    struct curl_slist *headers;
    char words[CURL_ERROR_SIZE];
    struct certificate_check check;
    struct tls_set *files;
    /* The call is over; may end it and begin others. */
    void (*done)(struct call *c, CURLcode rc);
};

/* SELF is never called. */
int calls_new(struct calls **out, const struct addresses *self, struct err *e) CP_MUST_CHECK;
/* After httpd_start. 0 or -errno. */
int calls_attach(struct calls *s, struct httpd_worker *w) CP_MUST_CHECK;
/* All calls have ended. NULL is fine. */
void calls_free(struct calls *s);

/* A GET of URL PATH. Set more options of c->easy, then call_begin. */
void call_init(struct call *c, const struct peer_trust *trust, const char *url, const char *path);
void call_header(struct call *c, const char *line);
void call_begin(struct calls *s, struct call *c);
/* Fine when none is under way. Not in a callback of libcurl. */
void call_end(struct calls *s, struct call *c);
/* Could the member not be reached? False: it may have got the request. */
bool call_was_not_sent(CURLcode rc);
const char *call_reason(const struct call *c, CURLcode rc);
