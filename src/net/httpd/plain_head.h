/* plain_head: recognizes requests that need no special care. Whatever it does not know for certain
 * is not plain, and libmicrohttpd decides what it means. Pure. */
#pragma once

#include "net/httpd/httpd.h"

#define PLAIN_METHOD_BYTES 7
#define PLAIN_HEADERS      32

struct plain_head {
    struct httpd_head head;
    bool is_last; /* the client wants the connection closed after the response */
    struct httpd_header headers[PLAIN_HEADERS];
};

/* The length of the head that INPUT begins with, its empty line included; 0: it is not whole. */
size_t plain_head_length(struct span input);
/* HEAD is whole. False: it is not plain. */
bool plain_head_parse(struct span head, struct plain_head *out);
/* Has HEAD a short line without a name? libmicrohttpd 0.9 takes that for the empty line, and leaves
 * no trace of it. */
bool plain_head_has_false_end(struct span head);
