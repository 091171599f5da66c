#include "client/httpc/http_proxy.h"

#include "base/proto/peer_url.h"
#include "base/span.h"

#include <curl/curl.h>
#include <stdlib.h>

static const char *variable(const char *name)
{
    const char *text = getenv(name);

    return text != NULL ? text : "";
}

static const char *first_set(const char *name, const char *other)
{
    return variable(name)[0] != '\0' ? name : other;
}

/* Whether ENTRY is HOST:PORT and names this host, or with a dot in front or not, a
 * domain above it. */
static bool names_port(struct span entry, const char *host, const char *port)
{
    const char *colon = memrchr(entry.ptr, ':', entry.len);
    size_t len = colon != NULL ? (size_t)(colon - entry.ptr) : 0, host_len = strlen(host);

    if (len == 0 || !span_eq(span_from(entry, len + 1), span_of(port)) || host_len < len ||
        strncasecmp(host + host_len - len, entry.ptr, len) != 0)
        return false;
    return entry.ptr[0] == '.' || host_len == len || host[host_len - len - 1] == '.';
}

/* Whether an exception with a port holds for URL: libcurl knows only those without. */
static bool is_excepted(const char *url)
{
    static const char separators[] = ", ";
    CURLU *u = curl_url();
    char *host = NULL, *port = NULL;
    bool found = false;

    if (u != NULL && curl_url_set(u, CURLUPART_URL, url, 0) == CURLUE_OK &&
        curl_url_get(u, CURLUPART_HOST, &host, 0) == CURLUE_OK &&
        curl_url_get(u, CURLUPART_PORT, &port, CURLU_DEFAULT_PORT) == CURLUE_OK) {
        for (const char *at = http_proxy_exceptions(); *at != '\0' && !found;) {
            size_t len = strcspn(at, separators);

            found = names_port(span_make(at, len), host, port);
            at += len;
            at += strspn(at, separators);
        }
    }
    curl_free(host);
    curl_free(port);
    curl_url_cleanup(u);
    return found;
}

/* Not as libcurl does: no ALL_PROXY, and HTTP_PROXY counts, unless it may be a header of a request
 * that this is a CGI program for. */
const char *http_proxy_variable(const char *url)
{
    if (strncasecmp(url, "https:", 6) == 0)
        return first_set("HTTPS_PROXY", "https_proxy");
    return getenv("REQUEST_METHOD") == NULL ? first_set("HTTP_PROXY", "http_proxy") : "http_proxy";
}

const char *http_proxy_for(const char *url)
{
    /* This machine is never reached through a proxy, whatever the environment says. */
    if (peer_url_is_loopback(url) || is_excepted(url))
        return "";
    return variable(http_proxy_variable(url));
}

const char *http_proxy_exceptions(void)
{
    return variable(first_set("NO_PROXY", "no_proxy"));
}
