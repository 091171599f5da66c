/* pages: answers of the proxy's own. */
#pragma once

#include "server/proxy/exchange.h"

/* {"message":"httpproxy: TEXT"} */
void page_message(struct exchange *x, int status, const char *fmt, ...) CP_PRINTF(3, 4);
/* Answers what is not for the members. False: it is for them. */
bool page_own(struct exchange *x);
