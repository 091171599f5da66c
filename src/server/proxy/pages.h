/* pages: answers of the proxy's own. */
#pragma once

#include "server/proxy/exchange.h"

struct page {
    unsigned status;
    const char *type;  /* NULL: none */
    const char *allow; /* likewise */
    struct span text;
};

enum MHD_Result page_send(struct exchange *x, const struct page *page);
/* {"message":"httpproxy: TEXT"} */
enum MHD_Result page_message(struct exchange *x, unsigned status, const char *fmt, ...)
    CP_PRINTF(3, 4);
/* Answers what is not for the members. False: it is for them. */
bool page_own(struct exchange *x, enum MHD_Result *rc);
