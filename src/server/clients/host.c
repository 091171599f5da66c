#include "server/clients/host.h"

#include "base/proto/url.h"
#include "base/voice.h"
#include "server/clients/cors.h"

struct span host_of_request(const struct httpd_head *head)
{
    struct span target = head->target;
    struct span authority = span_make(target.ptr, target.len - url_without_authority(target).len);

    (void)span_cut(&authority, '/'); /* the scheme, and its two slashes */
    (void)span_cut(&authority, '/');
    return authority.len > 0 ? authority : httpd_find_header(head, "Host");
}

struct span host_name(struct span host)
{
    size_t colons = 0, last = 0;
    bool bracket = host.len > 0 && host.ptr[0] == '[';
    for (size_t i = 0; i < host.len; i++) {
        if (bracket && host.ptr[i] == ']')
            return i + 1 < host.len && host.ptr[i + 1] == ':' ? span_make(host.ptr + 1, i - 1)
                                                              : host;
        if (host.ptr[i] != ':')
            continue;
        colons++;
        last = i;
    }
    return colons == 1 && !bracket ? span_make(host.ptr, last) : host;
}

bool host_allowed(const char *allowed, struct span name)
{
    /* A list of the same form as that of origins. A name from DNS discovery ends with a dot. */
    return allowed == NULL || allowed[0] == '\0' || cors_allow_origin(allowed, name).ptr != NULL ||
           cors_allow_origin(allowed, span_trim_end(name, ".")).ptr != NULL;
}

/* /livez tells nothing, and a health check knows only an address. */
static bool is_exempt(const struct httpd_conn *conn, struct span path_query)
{
    return conn->tls != NULL || span_eq(path_query, SPAN("/livez"));
}

bool host_is_refused(const char *allowed, const struct httpd_conn *conn, struct span host,
                     struct span path_query)
{
    return allowed != NULL && !is_exempt(conn, path_query) &&
           !host_allowed(allowed, host_name(host));
}

/* Whether no other site can have NAME: it is an address, has no dot, or is below localhost. */
static bool is_local(struct span name)
{
    const struct span below = SPAN(".localhost");

    return span_trim(name, "0123456789.").len == 0 || span_contains(name, SPAN(":")) ||
           !span_contains(name, SPAN(".")) ||
           (name.len > below.len &&
            span_eq_nocase(span_from(name, name.len - below.len), below.ptr));
}

bool host_is_foreign(char *const *own, unsigned own_count, const struct httpd_conn *conn,
                     struct span host, struct span path_query)
{
    struct span name = host_name(host), without_root = span_trim_end(name, ".");

    if (is_exempt(conn, path_query) || is_local(without_root))
        return false;
    for (unsigned i = 0; i < own_count; i++) {
        if (span_eq_nocase(name, own[i]) || span_eq_nocase(without_root, own[i]))
            return false;
    }
    return true;
}

static void add_escaped(struct buf *b, struct span name)
{
    for (size_t i = 0; i < name.len; i++) {
        unsigned char c = (unsigned char)name.ptr[i];
        if (c < ' ' || c > '~' || c == '"' || c == '\\')
            buf_printf(b, "\\x%02x", c);
        else
            buf_char(b, (char)c);
    }
}

void host_refusal(struct buf *b, struct span name)
{
    if (voice_get() == VOICE_PLAIN) {
        buf_lit(b, "copse refuses the host name \"");
        add_escaped(b, name);
        buf_lit(b, "\", so that other web sites cannot reach it through a browser (DNS "
                   "rebinding). " HOST_REMEDY ".\n");
        return;
    }
    buf_lit(b, "\netcd received your request, but the Host header was unrecognized.\n\n"
               "To fix this, choose one of the following options:\n"
               "- Enable TLS, then any HTTPS request will be allowed.\n"
               "- Add the hostname you want to use to the whitelist in settings.\n"
               "  - e.g. etcd --host-whitelist \"");
    add_escaped(b, name);
    buf_lit(b, "\"\n\nThis requirement has been added to help prevent \"DNS Rebinding\" attacks "
               "(CVE-2018-5702).\n\n");
}
