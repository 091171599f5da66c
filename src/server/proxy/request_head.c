#include "server/proxy/request_head.h"

#include "base/num.h"

#include <arpa/inet.h>
#include <netinet/in.h>
#include <strings.h>

static bool is_one_of(struct span name, const char *const *names)
{
    for (; *names != NULL; names++) {
        if (strlen(*names) == name.len && strncasecmp(*names, name.ptr, name.len) == 0)
            return true;
    }
    return false;
}

bool request_head_is_hop(struct span name)
{
    static const char *const names[] = {"Connection",          "Keep-Alive", "Proxy-Authenticate",
                                        "Proxy-Authorization", "TE",         "Trailer",
                                        "Transfer-Encoding",   "Upgrade",    NULL};

    return is_one_of(name, names);
}

static bool is_text(struct span s)
{
    for (size_t i = 0; i < s.len; i++) {
        unsigned char c = (unsigned char)s.ptr[i];

        if ((c < ' ' && c != '\t') || c == 0x7f)
            return false;
    }
    return true;
}

static enum MHD_Result check(void *ctx, enum MHD_ValueKind kind, const char *key, size_t key_len,
                             const char *value, size_t value_len)
{
    bool *clean = ctx;
    struct span name = span_make(key, key_len);

    (void)kind;
    *clean = *clean && key_len > 0 && is_text(name) && strpbrk(key, " \t:;") == NULL &&
             is_text(span_make(value, value_len));
    return MHD_YES;
}

bool request_head_is_clean(struct httpd_conn *c)
{
    struct span target = buf_as_span(&c->target);
    bool clean = !c->target_has_nul && target.len > 0 && is_text(target) &&
                 memchr(target.ptr, ' ', target.len) == NULL &&
                 memchr(target.ptr, '\t', target.len) == NULL;

    (void)MHD_get_connection_values_n(c->mhd, MHD_HEADER_KIND, check, &clean);
    return clean;
}

uint64_t request_head_length(struct httpd_conn *c)
{
    const char *text = MHD_lookup_connection_value(c->mhd, MHD_HEADER_KIND, "Content-Length");
    uint64_t length = 0;

    if (text != NULL && !num_u64(span_of(text), &length))
        length = UINT64_MAX;
    return length;
}

bool request_head_accepts_events(struct httpd_conn *c)
{
    const char *types = MHD_lookup_connection_value(c->mhd, MHD_HEADER_KIND, "Accept");

    return types != NULL && strstr(types, "text/event-stream") != NULL;
}

struct forwarding {
    struct call *call;
    struct buf for_whom; /* X-Forwarded-For */
    bool has_type, has_accept;
};

/* libcurl sends a header without value only if a semicolon takes the place of the colon. */
static void add(struct call *call, struct span name, struct span value)
{
    if (value.len > 0)
        call_header(call, "%.*s: %.*s", (int)name.len, name.ptr, (int)value.len, value.ptr);
    else
        call_header(call, "%.*s;", (int)name.len, name.ptr);
}

static bool is(struct span name, const char *word)
{
    return is_one_of(name, (const char *const[]){word, NULL});
}

static enum MHD_Result forward(void *ctx, enum MHD_ValueKind kind, const char *key, size_t key_len,
                               const char *value, size_t value_len)
{
    struct forwarding *f = ctx;
    struct span name = span_make(key, key_len), text = span_make(value, value_len);

    (void)kind;
    if (request_head_is_hop(name) || is(name, "Content-Length") || is(name, "Expect"))
        return MHD_YES;
    if (is(name, "X-Forwarded-For")) {
        buf_span(&f->for_whom, text);
        buf_lit(&f->for_whom, ", ");
        return MHD_YES;
    }
    f->has_type = f->has_type || is(name, "Content-Type");
    f->has_accept = f->has_accept || is(name, "Accept");
    add(f->call, name, text);
    return MHD_YES;
}

static bool add_address(struct buf *out, const struct sockaddr *from)
{
    char text[INET6_ADDRSTRLEN];
    const void *at = NULL;
    int family = AF_INET;

    if (from != NULL && from->sa_family == AF_INET) {
        at = &((const struct sockaddr_in *)(const void *)from)->sin_addr;
    } else if (from != NULL && from->sa_family == AF_INET6) {
        const struct in6_addr *v6 = &((const struct sockaddr_in6 *)(const void *)from)->sin6_addr;
        bool mapped = IN6_IS_ADDR_V4MAPPED(v6);

        family = mapped ? AF_INET : AF_INET6;
        at = mapped ? v6->s6_addr + 12 : v6->s6_addr;
    }
    if (at == NULL || inet_ntop(family, at, text, sizeof(text)) == NULL)
        return false;
    buf_span(out, span_of(text));
    return true;
}

void request_head_forward(struct httpd_conn *c, struct call *call)
{
    struct forwarding f = {.call = call};

    (void)MHD_get_connection_values_n(c->mhd, MHD_HEADER_KIND, forward, &f);
    if (add_address(&f.for_whom, httpd_client_address(c)))
        add(call, SPAN("X-Forwarded-For"), buf_as_span(&f.for_whom));
    /* What libcurl would add by itself. */
    if (!f.has_type)
        call_header(call, "Content-Type:");
    if (!f.has_accept)
        call_header(call, "Accept:");
    call_header(call, "Expect:");
    buf_fini(&f.for_whom);
}
