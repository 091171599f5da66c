/* framing: where a request ends. If libmicrohttpd loses the length of a body, that body runs as the
 * next request. These guards prevent it.
 *
 * Versions before 1.0.5 take the first of two lengths. All other guards are for version 0.9 only.
 * That version skips what follows a NUL, and loses a folded header: it appends the next lines to a
 * copy of the name. It cuts the head into strings in place. So if these follow each other with only
 * line ends between them, it has neither skipped nor moved anything. */
#include "base/num.h"
#include "net/httpd/httpd_priv.h"

#include <ctype.h>
#include <linux/sockios.h>
#include <sys/ioctl.h>

/* Are there 1 to MAX bytes from FROM to TO, and only the remains of line ends? */
static bool is_line_end(const char *from, const char *to, size_t max)
{
    if (to <= from || (size_t)(to - from) > max)
        return false;
    while (from < to && (*from == '\0' || isspace((unsigned char)*from)))
        from++;
    return from == to;
}

/* Would the loss of a header whose name begins like this change what is written? */
static bool is_vital(struct span name)
{
    struct span word = span_cut(&name, '-');

    return span_eq_nocase(word, "Content") || span_eq_nocase(word, "Transfer") ||
           span_eq_nocase(word, "If");
}

bool framing_is_copied(const char *name, const char *value)
{
    return library_is_0_9() && value != NULL && value <= name;
}

/* AT is the end of a line. Returns the end of the last line that continues it. */
static const char *skip_folded(const char *at, const char *end)
{
    while (end - at > 2) {
        const char *line = at + (at[1] == '\0' ? 2 : 1);

        if (!isblank((unsigned char)*line))
            break;
        at = line + strnlen(line, (size_t)(end - line));
    }
    return at;
}

bool framing_head_is_whole(const struct conn *c, const struct httpd_head *head, const char *version)
{
    if (!library_is_0_9())
        return true;

    const char *at = version + strlen(version), *end = head->method.ptr + c->head_bytes;
    size_t line_end_bytes = 2;

    if ((uintptr_t)version != c->target_end + 1)
        return false;
    for (size_t i = 0; i < head->n_headers; i++) {
        const struct httpd_header *h = &head->headers[i];

        if (framing_is_copied(h->name.ptr, h->value.ptr)) {
            if (is_vital(h->name))
                return false;
            at = skip_folded(h->value.ptr + h->value.len, end);
            continue;
        }
        if (!is_line_end(at, h->name.ptr, 2))
            return false;
        line_end_bytes = (size_t)(h->name.ptr - at);
        at = h->value.ptr + h->value.len;
    }
    return is_line_end(at, end, line_end_bytes + 2);
}

int framing_read_length(struct conn *c, struct httpd_head *head)
{
    struct span length = {0}, coding = {0};
    unsigned codings = 0;

    for (size_t i = 0; i < head->n_headers; i++) {
        const struct httpd_header *h = &head->headers[i];

        if (span_eq_nocase(h->name, "Content-Length")) {
            if (length.ptr != NULL && !span_eq(length, h->value))
                return MHD_HTTP_BAD_REQUEST;
            length = h->value;
        } else if (span_eq_nocase(h->name, "Transfer-Encoding")) {
            coding = h->value;
            codings++;
        }
    }
    c->has_chunks = codings > 0;
    if (codings == 0)
        return length.ptr == NULL || num_u64(length, &head->body_bytes) ? 0 : MHD_HTTP_BAD_REQUEST;
    if (head->http10) /* which has no codings */
        return MHD_HTTP_BAD_REQUEST;
    return codings == 1 && span_eq_nocase(coding, "chunked") ? 0 : MHD_HTTP_NOT_IMPLEMENTED;
}

static enum MHD_Result skip_trailer(void *ctx, enum MHD_ValueKind kind, const char *name,
                                    const char *value)
{
    const char **line = ctx;

    (void)kind;
    if (value < *line) /* the last header again, if the first line came in parts */
        return MHD_YES;
    *line = name == *line ? value + strlen(value) + 2 : NULL; /* folded, or text was skipped */
    return *line != NULL ? MHD_YES : MHD_NO;
}

/* Version 0.9 moves the trailers to the end of the head, and ends them at any line that begins with
 * a NUL or a colon. An empty line leaves exactly two NULs. */
bool framing_trailers_are_whole(const struct conn *c, const char *method)
{
    if (!library_is_0_9())
        return true;

    const char *line = method + c->head_bytes;

    (void)MHD_get_connection_values(c->mhd, MHD_FOOTER_KIND, skip_trailer, &line);
    return line != NULL && line[0] == '\0' && line[1] == '\0' && line[2] != '\0';
}

/* Version 0.9 neither takes nor refuses a chunk's line that fills its buffer. It stops reading, and
 * asks to be run again at once. */
bool framing_is_stuck(struct conn *c)
{
    if (!library_is_0_9() || c->pub.stage != HTTPD_BODY || !c->has_chunks || c->suspended)
        return false;

    bool had_unread = c->has_unread;
    int unread_bytes = 0;

    c->has_unread = c->pub.input_ended || (c->pub.tls != NULL && tls_visit_has_input(c->pub.tls)) ||
                    (ioctl(c->pub.fd, SIOCINQ, &unread_bytes) == 0 && unread_bytes > 0);
    return had_unread && c->has_unread;
}
