/* http_engine: an engine without log, thread or clock for fuzz_http: the store of fake_engine, a
 * hub, and proposals that wait as long as the script says. Under a lock it runs on whatever thread
 * calls it. */
#pragma once

#include "../unit/api/fake_engine.h"

#include "server/clients/http_server.h"

#include <pthread.h>

struct http_engine {
    struct engine base;
    struct http_server *server; /* whose turn ends with each call */
    struct hub *hub;
    pthread_mutex_t lock;
    bool held;     /* proposals wait */
    unsigned busy; /* so many more proposals and watches are refused */
    struct mail *first, **last;
    unsigned proposals; /* not yet given back */
};

void http_engine_init(struct http_engine *e);
/* Nothing may be owed any more. */
void http_engine_fini(struct http_engine *e);
void http_engine_hold(struct http_engine *e);
void http_engine_release(struct http_engine *e);
/* The next proposal or watch finds it full. */
void http_engine_refuse(struct http_engine *e);
/* So much time passes: keys expire. */
void http_engine_tick(struct http_engine *e, int64_t ns);
