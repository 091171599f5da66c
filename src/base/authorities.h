/* The certificate authorities that the machine trusts. As in Go, they are those of one file and of
 * some directories. SSL_CERT_FILE replaces the file, and SSL_CERT_DIR the directories. What cannot
 * be read is passed over, because the variables are for all programs. */
#pragma once

#include "base/buf.h"

/* For CURLOPT_CAINFO and CURLOPT_CAPATH. With a file, set both. Without one, set neither: a shared
 * libcurl knows where its distribution keeps them. */
struct authorities {
    const char *file, *dir;
};

/* The variables are read once, and so are the directories of SSL_CERT_DIR. */
struct authorities authorities_find(void);
/* Appends the variables that are set, for the message about an unknown authority. */
void authorities_explain(struct buf *out);
