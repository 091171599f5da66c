/* proxy_priv: what the files of this folder share. */
#pragma once

#include "server/proxy/addresses.h"
#include "server/proxy/calls.h"
#include "server/proxy/member_list.h"
#include "server/proxy/probe.h"
#include "server/proxy/proxy.h"

#include <semaphore.h>

struct proxy {
    /* Fixed once the thread runs. */
    struct proxy_conf conf;
    struct addresses own, metrics;
    struct httpd *httpd;
    struct mail begin; /* wakes the worker */
    struct mail open;  /* from proxy_open */
    sem_t asked;       /* the first round of the member list is over */
    /* The worker only. */
    struct calls *calls;
    struct member_list *members;
    struct probe probe;
    bool is_open;      /* requests wait for it */
    size_t bodies;     /* bytes of requests that are kept */
    bool owes_hangups; /* the member of some exchange may not know yet that its client has left */
    uint64_t drain_ns; /* when what is still under way is cut off; 0: the proxy does not stop */
    uint64_t requests, failures;
    uint64_t looks_until_s; /* a renewal may wait, so the worker wakes often */
};
