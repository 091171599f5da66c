/* What the files that drive libmicrohttpd share. */
#pragma once

#include "net/httpd/httpd_priv.h"

#include <microhttpd.h>

/* Only in libmicrohttpd's callbacks. conn_ops.wake resumes C. */
static inline void library_suspend(struct conn *c)
{
    c->library.suspended = true;
    MHD_suspend_connection(c->library.mhd);
}

/* mhd_connection.c */

/* For MHD_OPTION_NOTIFY_CONNECTION. */
void library_on_connection(void *daemon, struct MHD_Connection *mhd, void **context,
                           enum MHD_ConnectionNotificationCode what);
/* D has run, and closed the connections that it has not begun with. */
void library_forget_refused(struct httpd_daemon *d);
/* What libmicrohttpd has read of C, in bytes. */
uint64_t library_input_read(const struct conn *c);
/* Has the present request a body in chunks? */
bool library_is_chunked(const struct conn *c);

/* mhd_head.c: refuses the head, or passes it on. Both strings are in libmicrohttpd's buffer. */
void library_take_head(struct conn *c, const char *method, const char *version);
/* After the body. False: what follows may be more trailers, and must not run as a request. */
bool library_trailers_are_whole(const struct conn *c, const char *method);

/* mhd_response.c: NULL if there is no memory. */
struct MHD_Response *library_response_new(struct conn *c, const struct httpd_response *r,
                                          uint64_t length);
