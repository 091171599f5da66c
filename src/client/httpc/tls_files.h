/* tls_files: the files of the TLS options, looked at before any request, and what is wrong with
 * them in the words of Go's tls and x509 packages. */
#pragma once

#include "base/buf.h"
#include "base/check.h"
#include "client/httpc/http.h"

/* 0, or ERR_USAGE with the message in WHY. */
int tls_files_check(const struct http_tls *tls, struct buf *why) CP_MUST_CHECK;

/* Whether STATUS, GnuTLS's of a certificate that it refused, is for the date alone. */
bool tls_files_out_of_date(unsigned status);
