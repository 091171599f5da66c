/* reply_stream: libmicrohttpd asks for a body whenever the socket takes more. */
#include "server/clients/reply_stream.h"

#include "server/clients/reply.h"

#include <string.h>
#include <sys/socket.h>

#define LISTING_BLOCK 16384
#define PIECE_BYTES   65536

/* A body of unknown length ends for a client of HTTP/1.0 by closing. */
static ssize_t end_of_body(struct request *k)
{
    httpd_response_ends(&k->conn, k->http10);
    return MHD_CONTENT_READER_END_OF_STREAM;
}

/* libmicrohttpd wants more of a listing, or of a large reply. */
static ssize_t read_listing(void *request, uint64_t pos, char *out, size_t max)
{
    struct request *k = request;

    (void)pos;
    if (k->listing_cut)
        return MHD_CONTENT_READER_END_WITH_ERROR;
    if (k->piece_at == k->piece.len) {
        buf_clear(&k->piece);
        k->piece_at = 0;
        if (k->listing == NULL)
            return end_of_body(k);
        if (!api_listing_more(k->listing, &k->piece, PIECE_BYTES)) {
            api_listing_free(k->listing);
            k->listing = NULL;
        }
        if (k->piece.len == 0)
            return end_of_body(k);
        if (k->piece.len > worker_of(k)->server->small_bytes) /* a node may be large */
            (void)request_count_bytes(k, &k->reply_counted, k->piece.len);
    }

    size_t n = k->piece.len - k->piece_at < max ? k->piece.len - k->piece_at : max;

    memcpy(out, k->piece.ptr + k->piece_at, n);
    k->piece_at += n;
    k->listed += n;
    return (ssize_t)n;
}

static ssize_t read_nothing(void *request, uint64_t pos, char *out, size_t max)
{
    (void)request;
    (void)pos;
    (void)out;
    (void)max;
    return MHD_CONTENT_READER_END_WITH_ERROR;
}

enum MHD_Result reply_stream_listing(struct request *k, struct api_result *r)
{
    if (k->method == V2_M_HEAD) {
        /* To know its length would be to render all of it, and everybody else would wait. */
        api_listing_free(r->listing);
        return reply_send_pieces(k, &r->reply, MHD_SIZE_UNKNOWN, read_nothing, 1, REQUEST_REPLYING);
    }
    k->listing = r->listing;
    k->piece_at = 0;
    k->listed = 0;
    return reply_send_pieces(k, &r->reply, MHD_SIZE_UNKNOWN, read_listing, LISTING_BLOCK,
                             REQUEST_REPLYING);
}

enum MHD_Result reply_stream_large(struct request *k, struct api_reply *r)
{
    if (r->event != NULL) {
        buf_span(&k->piece, event_json(r->event));
    } else {
        k->piece = r->body;
        r->body = (struct buf){0};
    }
    k->piece_at = 0;
    k->listed = 0;
    return reply_send_pieces(k, r, reply_has_length(k, r) ? k->piece.len : MHD_SIZE_UNKNOWN,
                             read_listing, LISTING_BLOCK, REQUEST_REPLYING);
}

void reply_stream_end(struct request *k)
{
    if (k->listing != NULL)
        api_listing_free(k->listing);
    k->listing = NULL;
    buf_fini(&k->piece);
}
