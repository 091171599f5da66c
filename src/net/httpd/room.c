/* room: libmicrohttpd builds the head of a response in what the request has left of the
 * connection's buffer. If that is too little, it closes the connection, although the write is done.
 * So we count what the library keeps there, and refuse such a request before the service acts. */
#include "base/num.h"
#include "net/httpd/httpd_priv.h"

#define ENTRY_BYTES   64 /* the library's record of a header, cookie or trailer */
#define PADDING_BYTES 16 /* at most, after each of its allocations */

struct kept {
    size_t bytes;
    bool has_cookies;
    unsigned copied_kinds; /* enum MHD_ValueKind: where version 0.9 has copied a folded line */
};

static enum MHD_Result count_entry(void *ctx, enum MHD_ValueKind kind, const char *name,
                                   size_t name_len, const char *value, size_t value_len)
{
    struct kept *kept = ctx;

    kept->bytes += ENTRY_BYTES;
    if (kind == MHD_HEADER_KIND && span_eq_nocase(span_make(name, name_len), "Cookie")) {
        kept->bytes += value_len + PADDING_BYTES;
        kept->has_cookies = true;
    }
    if (kind == MHD_FOOTER_KIND)
        kept->bytes += name_len + value_len + strlen(": \r\n");
    if (kind != MHD_COOKIE_KIND && framing_is_copied(name, value)) {
        kept->bytes += name_len + PADDING_BYTES;
        kept->copied_kinds |= kind;
    }
    return MHD_YES;
}

bool room_check(struct conn *c)
{
    size_t buffer_bytes = c->loop->server->conf.head_bytes + LIMIT_HEAD_EXTRA;
    struct kept kept = {.bytes = c->head_bytes};

    (void)MHD_get_connection_values_n(c->mhd, MHD_HEADER_KIND | MHD_COOKIE_KIND | MHD_FOOTER_KIND,
                                      count_entry, &kept);
    /* A copy lies after the part of the buffer that is used for reading, which then cannot shrink.
     * That part begins as half of the buffer. After chunks, it may be all of it. */
    if (kept.copied_kinds != 0)
        kept.bytes += kept.copied_kinds == MHD_HEADER_KIND ? buffer_bytes / 2 : buffer_bytes;
    c->pub.room_bytes = num_excess(buffer_bytes, kept.bytes);
    if (c->pub.room_bytes >= LIMIT_HEAD_ROOM)
        return true;
    httpd_refuse(&c->pub, MHD_HTTP_REQUEST_HEADER_FIELDS_TOO_LARGE,
                 kept.has_cookies ? ": delete some cookies, or raise --max-head-bytes\n" : "");
    return false;
}
