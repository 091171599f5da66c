/* The servers that the options, the variables or the DNS name. */
#include "client/servers/dns.h"
#include "client/session/session_priv.h"

#include <stdlib.h>
#include <string.h>

#define DEFAULT_ENDPOINTS ENDPOINTS_DEFAULT_URL "," ENDPOINTS_OLD_URL

bool session_trusts_any_discovered(const struct session *s)
{
    if (opts_get(s->global, "insecure-discovery")->set &&
        session_option_beats("INSECURE_DISCOVERY"))
        return opts_flag(s->global, "insecure-discovery");
    return opts_flag(s->global, "insecure-discovery") ||
           session_variable("INSECURE_DISCOVERY")[0] != '\0';
}

static const struct {
    const char *option, *name;
} endpoint_sources[] = {
    {"endpoints", "ENDPOINTS"},
    {"endpoint", "ENDPOINT"},
    {"peers", "PEERS"},
};

/* Returns "" if no option lists endpoints. */
static const char *typed_endpoints(const struct session *s)
{
    const char *list = "";

    for (size_t i = 0; i < CP_COUNT(endpoint_sources) && list[0] == '\0'; i++)
        list = opts_text(s->global, endpoint_sources[i].option);
    return list;
}

const char *session_given_domain(const struct session *s)
{
    if (typed_endpoints(s)[0] != '\0' && session_option_beats("DISCOVERY_SRV"))
        return opts_text(s->global, "discovery-srv");
    return session_option_or_variable(s, "discovery-srv", "DISCOVERY_SRV");
}

const char *session_given_endpoints(const struct session *s)
{
    const char *typed = typed_endpoints(s);

    for (size_t i = 0; i < CP_COUNT(endpoint_sources); i++) {
        const char *list =
            session_option_or_variable(s, endpoint_sources[i].option, endpoint_sources[i].name);

        if (list[0] != '\0')
            return typed[0] != '\0' && session_option_beats(endpoint_sources[i].name) ? typed
                                                                                      : list;
    }
    /* In `COPSE_ENDPOINTS= copse ...`, the user chooses the default over an exported address. */
    if (getenv("COPSE_ENDPOINTS") != NULL || getenv("ETCDCTL_ENDPOINTS") != NULL)
        return DEFAULT_ENDPOINTS;
    return "";
}

bool session_has_named_endpoints(const struct session *s)
{
    const char *list = session_given_endpoints(s);

    return list[0] != '\0' && strcmp(list, DEFAULT_ENDPOINTS) != 0 &&
           session_given_domain(s)[0] == '\0';
}

int session_read_endpoints(const struct session *s, struct endpoints *out, struct buf *why)
{
    const char *list = session_given_endpoints(s);
    const char *domain = session_given_domain(s);

    if (domain[0] != '\0') {
        int rc = dns_discover(domain, session_trusts_any_discovered(s), out, why);

        if (rc != 0 || out->count > 0)
            return rc;
    }
    return endpoints_add_list(out, list[0] != '\0' ? list : DEFAULT_ENDPOINTS, why);
}

int session_check_keys_path(const struct session *s, struct buf *why)
{
    static const char keys[] = "/v2/keys";

    for (size_t i = 0; i < s->client.endpoints.count && !session_is_etcdctl(s); i++) {
        const char *path = strstr(s->client.endpoints.items[i].path, keys);
        struct span below = span_of(path != NULL ? path + strlen(keys) : "");

        if (path == NULL || (below.len > 0 && below.ptr[0] != '/'))
            continue;
        while (below.len > 0 && below.ptr[below.len - 1] == '/')
            below.len--;
        buf_printf(why, "remove %s from the endpoint. With it, /a would mean the key %.*s%s/a.",
                   path, (int)below.len, below.ptr, keys);
        return ERR_USAGE;
    }
    return 0;
}

void session_take_given_endpoints(struct client *c)
{
    endpoints_add_missing(&c->origin.endpoints, &c->endpoints);
    endpoints_shuffle(&c->endpoints);
    c->wants_https = endpoints_count_https(&c->endpoints) == c->endpoints.count;
}
