/* reply: an api_reply as a response of httpd, header for header as Go's server writes it. Each
 * function that sends R takes what it owns. */
#pragma once

#include "server/clients/request.h"

void reply_send(struct request *k, struct api_reply *r);
/* The reply of a watch whose only event is already there. It is chunked whatever its size, and the
 * event counts once for all clients that get it. */
void reply_send_polled(struct request *k, struct api_reply *r);
/* Sends the head of a listing, or of a watch. In that case K is gone afterwards. */
void reply_stream(struct request *k, struct api_reply *r);
/* The next piece of the listing. */
enum httpd_next reply_next_piece(struct request *k, struct httpd_bytes *piece);
/* Refuses a body in chunks that does not end. */
void reply_to_endless(struct request *k);
/* V2's error 300, for a client that should try again later. */
void reply_unavailable(struct request *k, const char *cause);
void reply_try_later(struct api_reply *r);
