#include "cli/members/bare_host.h"

#include "base/num.h"
#include "base/proto/peer_url.h"
#include "cli/members/addition.h"
#include "client/servers/members.h"
#include "client/servers/reply.h"

#include <string.h>

static bool has_two_colons(const char *word)
{
    const char *after_brackets =
        word[0] == '[' && strchr(word, ']') != NULL ? strchr(word, ']') : word;
    const char *colon = strchr(after_brackets, ':');

    return colon != NULL && colon != strrchr(word, ':');
}

bool bare_host_read(struct member_address *out, const char *word)
{
    struct span host = span_of(word);

    if (host.len > 2 && word[0] == '[' && word[host.len - 1] == ']')
        host = span_make(word + 1, host.len - 2);
    return member_address_read_host(out, host, NULL) == 0 ||
           (has_two_colons(word) && member_address_read(out, span_of(word), "", NULL) == 0);
}

int bare_host_check(const char *word, struct buf *why)
{
    struct member_address host = {0};
    struct err e;

    if (!has_two_colons(word) || strpbrk(word, "/@,") != NULL || bare_host_read(&host, word) ||
        member_address_read(&host, span_of(word), "the ports must be two numbers", &e) == 0)
        return 0;
    buf_printf(why, "Give HOST, HOST:CLIENT-PORT:PEER-PORT or a peer URL: %s.", e.text);
    return ERR_USAGE;
}

/* Returns the first port from that of `url` on which no member but `id` listens on its host. */
static unsigned find_free_port(const json_t *members, const char *id, const char *url)
{
    uint64_t port = 0;
    const json_t *owner;

    (void)num_u64(peer_url_split(span_of(url)).port, &port);
    while ((owner = addition_find_owner(members, url, (unsigned)port)) != NULL &&
           (id == NULL || strcmp(member_text(owner, "id"), id) != 0))
        port = port % UINT16_MAX + 1;
    return (unsigned)port;
}

int bare_host_url(struct buf *out, const struct member_address *host, const json_t *members,
                  const char *id, struct buf *why)
{
    struct peer_url model = {.scheme = SPAN("")};
    bool has_port = host->ports[PEER_PORT] != 0, differ = false;
    json_t *m, *text;
    size_t i, k;

    json_array_foreach(members, i, m)
    {
        if (id != NULL && strcmp(member_text(m, "id"), id) != 0)
            continue;
        json_array_foreach(json_object_get(m, "peerURLs"), k, text)
        {
            struct peer_url url = peer_url_split(span_of(json_text(text)));

            if (model.scheme.len == 0)
                model = url;
            differ |=
                !span_eq(url.scheme, model.scheme) || (!has_port && !span_eq(url.port, model.port));
        }
    }
    if (model.scheme.len == 0) {
        if (id != NULL)
            buf_printf(why, "Couldn't find a member in the cluster with an ID of %s.", id);
        else
            buf_lit(why, "The cluster lists no peer URL, so give a whole one.");
        return ERR_USAGE;
    }
    buf_printf(out, "%.*s://", (int)model.scheme.len, model.scheme.ptr);
    member_address_host(out, host);

    int host_bytes = (int)out->len;

    if (has_port)
        buf_printf(out, ":%u", host->ports[PEER_PORT]);
    else
        buf_printf(out, ":%.*s", (int)model.port.len, model.port.ptr);
    if (!differ)
        return 0;

    const char *url = buf_cstr(out);

    buf_printf(
        why, "The present peer URLs differ in scheme or port, so give a whole one, such as %.*s:%u",
        host_bytes, url, find_free_port(members, id, url));
    return ERR_USAGE;
}
