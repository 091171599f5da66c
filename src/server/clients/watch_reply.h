/* watch_reply: the reply to a watch as long as libmicrohttpd has the connection. */
#pragma once

#include "server/clients/request.h"

/* K asks for /v2/watch, and its client is a browser that wants server-sent events. */
bool watch_reply_takes_events(const struct request *k);
/* OPENED: queues the head of the body that grows, or the whole answer. */
enum MHD_Result watch_reply(struct request *k);
