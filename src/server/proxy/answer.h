/* answer: what a member answers, from libcurl's callbacks to libmicrohttpd's, through a buffer. */
#pragma once

#include "server/proxy/exchange.h"

/* The call of X is about to begin. */
void answer_begin(struct exchange *x, struct calls *calls);
/* The head is whole: sends it, and then the body as it comes. */
enum MHD_Result answer_send(struct exchange *x);
/* exchange.c: the member of X has given no answer. */
void exchange_failed(struct exchange *x, CURLcode rc);
