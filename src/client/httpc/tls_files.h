/* tls_files: checks the files of the TLS options before any request, because the errors of libcurl
 * do not say what is wrong with them. */
#pragma once

#include "base/buf.h"
#include "base/check.h"
#include "client/httpc/http.h"

/* 0, or ERR_USAGE with the message in WHY. */
int tls_files_check(const struct http_tls *tls, struct buf *why) CP_MUST_CHECK;
/* Whether the CA file has no certificate. That passes the check, but no server is trusted then. */
bool tls_files_lack_authority(const struct http_tls *tls);

/* Whether STATUS, GnuTLS's of a certificate that it refused, is for the date alone. */
bool tls_files_out_of_date(unsigned status);
