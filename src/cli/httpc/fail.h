/* fail: why a request failed, worded as etcdctl does. */
#pragma once

#include "base/buf.h"

#include <stdbool.h>
#include <stdint.h>

struct fail {
    struct buf text; /* the error as one message; may hold line ends */
    struct buf
        detail;      /* printed behind it by key commands when every endpoint failed; else empty */
    bool connection; /* no server was reached, or the connection broke, or time ran out */
    bool sent;       /* the server may have carried out the request, or may still do so */
    bool final;      /* no other endpoint can do better, or there is no time left for it */
    bool no_endpoints; /* the cluster publishes none */
    bool begun;        /* a waiting request was accepted, then cut; index is that of its head */
    int code;          /* of an answer of the key API, 0 otherwise */
    uint64_t index;    /* the index such an answer names, or of BEGUN */
};

static inline void fail_fini(struct fail *f)
{
    buf_fini(&f->text);
    buf_fini(&f->detail);
}

static inline void fail_clear(struct fail *f)
{
    fail_fini(f);
    *f = (struct fail){0};
}
