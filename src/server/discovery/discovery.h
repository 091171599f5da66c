/* discovery: finds the members of a new cluster through a token: a directory on a v2 server, in
 * which each member registers its peer URLs. The first to register, as many as the cluster has
 * places, are its members; each finds the same ones. */
#pragma once

#include "base/buf.h"
#include "base/err.h"

struct discovery_request {
    const char *url;  /* of the token */
    const char *path; /* and query, behind that URL */
    struct span form; /* not empty: a PUT */
    unsigned timeout_s;
};

struct discovery_reply {
    int status;
    uint64_t index; /* X-Etcd-Index; 0: none */
    bool late;      /* the time was up */
    bool sent;      /* the service may have got the request */
    struct buf body;
};

/* How the service is reached (server/discovery/http_calls.h), and who is told of a wait. A request is sent
 * once at most. */
struct discovery_calls {
    /* 0 with what came, or ERR_NET: no whole answer, and why. OUT is zeroed first. */
    int (*ask)(void *ctx, const struct discovery_request *rq, struct discovery_reply *out,
               struct err *e);
    void (*sleep_s)(void *ctx, unsigned seconds);
    /* At least once in DISCOVERY_TELL_S, whatever it waits for. */
    void (*tell)(void *ctx, const char *status);
    void *ctx;
};

#define DISCOVERY_TELL_S      120
#define DISCOVERY_PAUSE_S_MAX 30

struct discovery {
    const struct discovery_calls *calls;
    const char *url;      /* of the token, without a slash at the end */
    struct span token;    /* its name: the last part of the URL */
    struct span id;       /* of this member, in hex; empty: only looks for the members */
    struct span value;    /* NAME=URL,...: what it registers */
    const char *data_dir; /* where it notes that it did */
};

enum discovery_outcome {
    DISCOVERY_FOUND, /* this member is one of them */
    DISCOVERY_FULL,  /* the cluster has all its members, and this is none of them */
};

/* Registers this member, and waits until the cluster is complete, if need be for hours. MEMBERS
 * gets NAME=URL,... of all its members. A service that does not answer is asked again. ERR_USAGE:
 * the token is not good, or the entry of this id is not this member's. */
int discovery_run(const struct discovery *d, enum discovery_outcome *outcome, struct buf *members,
                  struct err *e) CP_MUST_CHECK;

/* Logs REASON, and waits before the next try: 1, 2, 4 ... 30 s. *PAUSE_S begins as 0. */
void discovery_pause(const struct discovery_calls *calls, unsigned *pause_s, const char *reason);
