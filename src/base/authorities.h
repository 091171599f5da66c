/* The certificate authorities that the machine trusts. As in Go, they come from one file and some
 * directories. SSL_CERT_FILE replaces the file, and SSL_CERT_DIR the directories. A path that
 * cannot be read is no error, because the variables may be meant for other programs. A damaged
 * certificate is skipped, with a warning in the log. */
#pragma once

#include "base/buf.h"

/* For CURLOPT_CAINFO and CURLOPT_CAPATH. Set both options, unless `file` is NULL: a shared libcurl
 * then uses the authorities of its distribution. */
struct authorities {
    const char *file, *dir;
};

/* The variables are read once, and so are the directories of SSL_CERT_DIR. */
struct authorities authorities_find(void);
/* Appends the variables that are set, for the message about an unknown authority. */
void authorities_explain(struct buf *out);
