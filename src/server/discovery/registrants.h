/* registrants: what a discovery service says of a token: how many members the cluster has, and who
 * has registered. Pure. */
#pragma once

#include "base/buf.h"
#include "base/err.h"

struct registrant {
    struct span id;    /* last name of the key: the member's id in hex */
    struct span value; /* NAME=URL,... */
    uint64_t created;  /* createdIndex */
};

struct registrants {
    unsigned n;
    struct registrant *all; /* owned; in the order in which they registered */
    struct buf text;        /* owned: they point into it */
};

/* BODY is the answer to a GET of the token's directory. ERR_USAGE: it is none; *R is zeroed then.
 */
int registrants_parse(struct registrants *r, struct span body, struct err *e) CP_MUST_CHECK;
void registrants_fini(struct registrants *r);
/* BODY is the answer to a GET of _config/size below it. ERR_USAGE: not 1 to LIMIT_MEMBERS. */
int registrants_parse_size(struct span body, unsigned *size, struct err *e) CP_MUST_CHECK;
/* The name in a value, and whether there is an entry of that id. */
struct span registrant_name(const struct registrant *r);
const struct registrant *registrants_find(const struct registrants *r, struct span id);
