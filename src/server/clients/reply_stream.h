/* reply_stream: bodies that libmicrohttpd gets in pieces: large listings, and what else is
 * large, so that it is known how much of it the client has taken. */
#pragma once

#include "server/clients/request.h"

/* Queues the reply of an API_STREAM; takes head and listing of R. */
enum MHD_Result reply_stream_listing(struct request *k, struct api_result *r);
/* Queues R, whose body is larger than LIMIT_BODY_SMALL_BYTES and which takes it. */
enum MHD_Result reply_stream_large(struct request *k, struct api_reply *r);
/* Frees what is left of either. */
void reply_stream_end(struct request *k);
