/* identity: who is calling, for requests that ask for more than one right. In admit.c. */
#pragma once

#include "api/route.h"

struct identity {
    const struct accounts *accounts; /* of the call's view */
    struct caller caller;
    struct buf text; /* of the header; holds the password */
};

/* False: OUT is what there is to do about it: a refusal, or a password to be proven first. Else
 * identity_end frees WHO. */
bool identity_find(const struct api_call *call, struct identity *who, struct api_result *out);
bool identity_may(const struct identity *who, const struct grant_ask *ask);
/* The same; if not, with the refusal. */
bool identity_admit(const struct identity *who, const struct grant_ask *ask,
                    struct api_result *out);
void identity_end(struct identity *who);
