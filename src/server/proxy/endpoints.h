/* endpoints: the client URLs of the members. A list does not change, except for who is left out; a
 * request keeps the one it began with. Pure. */
#pragma once

#include "base/buf.h"

#include <stdbool.h>

#define ENDPOINT_LEFT_OUT_S 5 /* after a failure */

struct endpoint {
    char *url;       /* owned */
    uint64_t back_s; /* left out before this time */
};

struct endpoints {
    unsigned refs, n;
    struct endpoint all[];
};

/* In random order; one reference. */
struct endpoints *endpoints_new(const struct span *urls, unsigned n);
struct endpoints *endpoints_ref(struct endpoints *s);
/* NULL is fine. */
void endpoints_unref(struct endpoints *s);
/* The same URLs, in any order? */
bool endpoints_are(const struct endpoints *s, const struct span *urls, unsigned n);
/* The first from place AT on that is not left out; s->n: none. */
unsigned endpoints_next(const struct endpoints *s, unsigned at, uint64_t now_s);
/* {"endpoints":["URL",…]} of those that are not left out, and a newline. */
void endpoints_json(const struct endpoints *s, uint64_t now_s, struct buf *out);
