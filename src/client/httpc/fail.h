/* fail: why a request failed, worded as etcdctl does. Code never tests the text. */
#pragma once

#include "base/buf.h"
#include "base/err.h"

#include <stdbool.h>
#include <stdint.h>

/* For what has no error code of the API. */
enum fail_cause {
    FAIL_OTHER,
    FAIL_SILENT,  /* no response in time, from any endpoint */
    FAIL_BUSY,    /* a server has too many requests just now */
    FAIL_TOO_OLD, /* the server lacks a route or a field of the request */
    FAIL_WOKEN,   /* by the descriptor of http_wake_on */
};

/* Why the client has not got a TLS connection that it trusts. */
enum fail_tls {
    FAIL_TLS_FINE,
    FAIL_TLS_UNKNOWN_CA,
    FAIL_TLS_OTHER_NAME,
    FAIL_TLS_OUT_OF_DATE,
    FAIL_TLS_HANDSHAKE,
};

struct fail {
    struct buf text; /* the error as one message; may hold line ends */
    struct buf
        detail;      /* printed behind it by key commands when every endpoint failed; else empty */
    enum fail_cause cause;
    enum fail_tls tls;
    bool connection; /* no server was reached, or the connection broke, or time ran out */
    bool sent;       /* the server may have carried out the request, or may still do so */
    bool final;      /* no other endpoint can do better, or there is no time left for it */
    bool stale;      /* a reused connection stayed silent; a new one may work */
    bool certificate_refused; /* the server wants a client certificate, or another one */
    bool no_endpoints; /* the cluster publishes none */
    bool begun;        /* a waiting request was accepted, then cut; index is that of its head */
    bool no_leader;    /* a member refused for lack of a leader; index is the highest one named */
    int code;          /* of an answer of the key API, 0 otherwise */
    uint64_t index;    /* the index such an answer names, or of BEGUN */
    size_t index_at;   /* where that index begins in the text; 0: it is not there */
    struct buf reason; /* the `cause` of such an answer; see also reply_names_condition */
    struct buf lack;   /* names a missing right, after the text in a log line; or empty */
};

/* Whether no server has responded at all. */
static inline bool fail_is_unanswered(const struct fail *f)
{
    return f->connection || f->cause == FAIL_SILENT;
}

/* Whether the key does not exist, also because a value is in the place of its directory. */
bool fail_is_missing(const struct fail *f);
/* Puts the failure into one line that stays the same when it repeats. Returns ERR_NET. */
int fail_explain(const struct fail *f, struct err *e);

/* Appends the text of an errno as Go has it: in lower case. */
void fail_add_errno(struct buf *out, int errnum);

static inline void fail_fini(struct fail *f)
{
    buf_fini(&f->text);
    buf_fini(&f->detail);
    buf_fini(&f->reason);
    buf_fini(&f->lack);
}

static inline void fail_clear(struct fail *f)
{
    fail_fini(f);
    *f = (struct fail){0};
}
