/* Says why GnuTLS has refused a PEM file, because its own words are the same for all usual
 * mistakes. `pem` is the content of the file, and `code` is the error of GnuTLS. Each function
 * returns ERR_MALFORMED. */
#pragma once

#include "base/err.h"

/* For any file. */
int pem_error(struct err *e, const char *path, int code);
/* For the two files of an identity. */
int pem_error_of_certificate(struct err *e, const char *path, const char *pem, int code);
int pem_error_of_key(struct err *e, const char *path, const char *pem, int code);
int pem_error_of_pair(struct err *e, const char *certificate_path, const char *key_path);
