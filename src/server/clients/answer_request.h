/* From a whole request to its reply. A request that needs the engine or the guard of passwords
 * waits in httpd, and is answered when their mail arrives. */
#pragma once

#include "server/clients/request.h"

/* The request is whole, or too large to be. */
void answer_request(struct request *k);
/* Its wait for memory is over. */
void answer_again(struct request *k);
/* Each takes what came by mail. */
void answer_written(struct proposal *p);
void answer_confirmed(struct quorum_read *read);
void answer_proved(struct secret *s);
