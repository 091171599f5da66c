/* What the parts of a session share. */
#pragma once

#include "client/session/session.h"

/* ---- session_variables.c ---- */

/* COPSE_NAME, or where that is absent or empty ETCDCTL_NAME; "" at last. */
const char *session_variable(const char *name);
/* The option, or the variable where the option is absent or empty; "" at last. */
const char *session_option_or_variable(const struct session *s, const char *option,
                                       const char *name);
/* Whether the variable NAME yields to any option for the same setting, also one of another name.
 * quirk: an ETCDCTL_ variable does not, so ETCDCTL_ENDPOINTS beats --peers (endpoints). */
bool session_option_beats(const char *name);

/* ---- session_endpoints.c ---- */

/* Whether what the DNS names is trusted without a certificate for the domain. */
bool session_trusts_any_discovered(const struct session *s);
/* Returns the domain whose DNS records name the servers, or "". */
const char *session_given_domain(const struct session *s);
/* Returns "" if no option or variable has a say. */
const char *session_given_endpoints(const struct session *s);
/* A URL from a script for curl has this path. Requests would succeed, but for other keys. */
int session_check_keys_path(const struct session *s, struct buf *why);
void session_take_given_endpoints(struct client *c);

/* ---- session_tls.c ---- */

/* LEFT_OUT becomes the reason why the files of the server are not taken, if they are not. */
struct http_tls session_tls(const struct session *s, struct buf *left_out);
/* Over https a certificate may be asked for. */
void session_tell_left_out(const struct session *s, struct buf *left_out);

/* ---- session_login.c ---- */

int session_read_credentials(struct session *s, struct buf *why);

/* ---- session_members.c ---- */

/* Failures other than an unreachable cluster do not stop anything: the list given is used. */
enum exit_status session_sync_endpoints(struct session *s);
