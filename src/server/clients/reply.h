/* reply: an api_reply as a libmicrohttpd response, header for header as Go's server writes it (Date
 * is ours, so that it comes last). All of it on the worker's thread, inside a call of the request's
 * handler. */
#pragma once

#include "server/clients/request.h"

/* Whether the head says how long the body is, however long. Others leave in chunks, as with Go. */
static inline bool reply_has_length(const struct request *k, const struct api_reply *r)
{
    return k->http10 || r->type == API_TYPE_VALUE || r->type >= API_TYPE_PAGE;
}

/* Takes what R owns, queues it; the connection is REPLYING then. */
enum MHD_Result reply_send(struct request *k, struct api_reply *r);
/* As reply_send, chunked whatever the size: the reply of a watch whose only event is already there.
 */
enum MHD_Result reply_send_chunked(struct request *k, struct api_reply *r);
/* The head of R for a body that READ gives. LENGTH may be MHD_SIZE_UNKNOWN; TO is the state
 * afterwards. */
enum MHD_Result reply_send_pieces(struct request *k, struct api_reply *r, uint64_t length,
                                  MHD_ContentReaderCallback read, size_t block,
                                  enum request_state to);
/* What Go's server writes by itself about a broken request: no headers of ours, then the connection
 * is closed. */
enum MHD_Result reply_bare(struct request *k, int status, const char *text);
/* The same for a head so large that libmicrohttpd may have no room for a reply: sent past it.
 * STATUS is 414 or 431. */
enum MHD_Result reply_overlong(struct request *k, int status);
/* Between a request's first call and its last libmicrohttpd takes no reply: the one to a body that
 * has no end is sent past it, too. */
enum MHD_Result reply_to_endless(struct request *k);
/* V2's error 300. */
enum MHD_Result reply_raft_error(struct request *k, const char *cause);
/* The same for one too many, who should try again later. */
enum MHD_Result reply_too_many(struct request *k, const char *cause);
void reply_try_later(struct api_reply *r);
/* "Sat, 21 Nov 2026 01:02:03 GMT" */
void reply_date(char out[DATE_BYTES], time_t now);
