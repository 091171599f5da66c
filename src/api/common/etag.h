/* etag: the tags that a request's If-Match or If-None-Match names. A tag is the index of a node's
 * last change: ETag: "12". Pure. */
#pragma once

#include "base/span.h"

#include <stdint.h>

enum etag_kind {
    ETAG_ABSENT,  /* there is no such header */
    ETAG_INDEX,   /* "12" or W/"12": proxies make a tag weak */
    ETAG_ANY,     /* * */
    ETAG_EMPTY,   /* "": what curl sends as long as it has no tag */
    ETAG_UNKNOWN, /* a list, or no tag of ours */
};

/* HEADER: its value; ptr NULL: absent. Sets *INDEX with ETAG_INDEX. */
enum etag_kind etag_parse(struct span header, uint64_t *index);
/* Whether HEADER, a list of tags or *, matches a node with this tag. TAG NULL: it has none. */
bool etag_matches(struct span header, const uint64_t *tag);
