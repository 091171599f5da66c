#include "server/clients/host.h"

#include "base/proto/url.h"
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
    /* A list of the same form as that of origins. */
    return allowed == NULL || allowed[0] == '\0' || cors_allow_origin(allowed, name).ptr != NULL;
}

bool host_is_refused(const char *allowed, const struct httpd_conn *conn, struct span host,
                     struct span path_query)
{
    /* /livez tells nothing, and a health check knows only an address. */
    return allowed != NULL && conn->tls == NULL && !host_allowed(allowed, host_name(host)) &&
           !span_eq(path_query, SPAN("/livez"));
}

void host_refusal(struct buf *b, struct span name)
{
    buf_lit(b, "\netcd received your request, but the Host header was unrecognized.\n\n"
               "To fix this, choose one of the following options:\n"
               "- Enable TLS, then any HTTPS request will be allowed.\n"
               "- Add the hostname you want to use to the whitelist in settings.\n"
               "  - e.g. etcd --host-whitelist \"");
    for (size_t i = 0; i < name.len; i++) {
        unsigned char c = (unsigned char)name.ptr[i];
        if (c < ' ' || c > '~' || c == '"' || c == '\\')
            buf_printf(b, "\\x%02x", c);
        else
            buf_char(b, (char)c);
    }
    buf_lit(b, "\"\n\nThis requirement has been added to help prevent \"DNS Rebinding\" attacks "
               "(CVE-2018-5702).\n\n");
}
