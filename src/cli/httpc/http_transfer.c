/* http_transfer: sets up one exchange for libcurl, and takes in its response. */
#include "base/authorities.h"
#include "base/clock.h"
#include "cli/httpc/http_priv.h"
#include "cli/httpc/http_proxy.h"

#include <ctype.h>
#include <netdb.h>
#include <stdio.h>
#include <string.h>
#include <strings.h>
#include <sys/socket.h>

#define DIAL_S 30L

static curl_socket_t open_socket(void *ctx, curlsocktype purpose, struct curl_sockaddr *a)
{
    struct http_transfer *t = ctx;
    char host[NI_MAXHOST], port[NI_MAXSERV];

    (void)purpose;
    if (t->dialled[0] == '\0' && getnameinfo(&a->addr, a->addrlen, host, sizeof(host), port,
                                             sizeof(port), NI_NUMERICHOST | NI_NUMERICSERV) == 0)
        snprintf(t->dialled, sizeof(t->dialled),
                 a->family == AF_INET6 ? "[%.50s]:%.10s" : "%.50s:%.10s", host, port);
    return socket(a->family, a->socktype | SOCK_CLOEXEC, a->protocol);
}

static size_t take_body(char *bytes, size_t size, size_t n, void *ctx)
{
    struct http_transfer *t = ctx;

    t->heard = true;
    buf_add(&t->reply->body, bytes, size * n);
    return size * n;
}

/* Whether LINE of a head is the field NAME, and its value without blanks around it. */
static bool http_field(struct span line, const char *name, struct span *value)
{
    size_t n = strlen(name);

    if (line.len <= n || strncasecmp(line.ptr, name, n) != 0 || line.ptr[n] != ':')
        return false;
    line = span_from(line, n + 1);
    while (line.len > 0 && (*line.ptr == ' ' || *line.ptr == '\t'))
        line = span_from(line, 1);
    while (line.len > 0 && isspace((unsigned char)line.ptr[line.len - 1]))
        line.len--;
    *value = line;
    return true;
}

static bool take_field(struct span line, const char *name, struct buf *out)
{
    struct span value;

    if (!http_field(line, name, &value))
        return false;
    buf_clear(out);
    buf_span(out, value);
    return true;
}

/* A proxy may add parameters, such as a charset. */
static bool is_ndjson(struct span type)
{
    struct span media = span_cut(&type, ';');

    return span_eq_nocase(span_cut(&media, ' '), "application/x-ndjson");
}

static size_t take_header(char *bytes, size_t size, size_t n, void *ctx)
{
    struct http_transfer *t = ctx;
    struct span line = {bytes, size * n}, type;
    long status = 0;

    t->heard = true;
    curl_easy_getinfo(t->easy, CURLINFO_RESPONSE_CODE, &status);
    t->reply->status = (int)status;
    if (t->lines && status == 200 && http_field(line, "Content-Type", &type))
        t->has_lines = is_ndjson(type);
    if (t->http->in_pieces && status == 200 && http_field(line, "Transfer-Encoding", &type))
        t->has_lines = true;
    if (!take_field(line, "X-Copse-Pulse", &t->reply->pulse) &&
        !take_field(line, "X-Copse-Lacks", &t->reply->lacks) &&
        !take_field(line, "X-Etcd-Index", &t->reply->etcd_index) &&
        !take_field(line, "X-Etcd-Cluster-Id", &t->reply->cluster_id) &&
        !take_field(line, "ETag", &t->reply->etag) &&
        !take_field(line, "X-Copse-At", &t->reply->at) &&
        !take_field(line, "Retry-After", &t->reply->retry_after) &&
        !take_field(line, "Location", &t->reply->location))
        take_field(line, "Warning", &t->reply->warning);
    if (line.len <= 2 && status >= 200)
        t->headers_done = true;
    return size * n;
}

static void set_tls(struct http_transfer *t, const char *url)
{
    const char *proxy = http_proxy_for(url);
    bool needs_system = (strncasecmp(url, "https:", 6) == 0 && t->http->tls.ca_file[0] == '\0') ||
                        (proxy != NULL && strncasecmp(proxy, "https:", 6) == 0);
    struct authorities system = needs_system ? authorities_find() : (struct authorities){0};

    if (system.file != NULL) {
        curl_easy_setopt(t->easy, CURLOPT_CAINFO, system.file);
        curl_easy_setopt(t->easy, CURLOPT_CAPATH, system.dir);
        curl_easy_setopt(t->easy, CURLOPT_PROXY_CAINFO, system.file);
        curl_easy_setopt(t->easy, CURLOPT_PROXY_CAPATH, system.dir);
    }
    if (t->http->tls.cert_file[0] != '\0') {
        curl_easy_setopt(t->easy, CURLOPT_SSLCERT, t->http->tls.cert_file);
        curl_easy_setopt(t->easy, CURLOPT_SSLKEY, t->http->tls.key_file);
    }
    if (t->http->tls.ca_file[0] != '\0') {
        curl_easy_setopt(t->easy, CURLOPT_CAINFO, t->http->tls.ca_file);
        curl_easy_setopt(t->easy, CURLOPT_CAPATH, NULL); /* else the system's would do, too */
    }
}

/* Lets the certificate be checked for another name than the host's: the one that was given, or the
 * host without the dot behind it. Connects to the host all the same. *TO is for
 * curl_slist_free_all.
 */
static void set_server_name(struct http_transfer *t, const char *url, struct curl_slist **to,
                            struct curl_slist **headers)
{
    CURLU *u = curl_url();
    char *host = NULL, *port = NULL, *renamed = NULL;
    struct buf name = {0}, line = {0};

    if (strncasecmp(url, "https:", 6) == 0 &&
        curl_url_set(u, CURLUPART_URL, url, CURLU_PATH_AS_IS) == CURLUE_OK &&
        curl_url_get(u, CURLUPART_HOST, &host, 0) == CURLUE_OK &&
        curl_url_get(u, CURLUPART_PORT, &port, CURLU_DEFAULT_PORT) == CURLUE_OK) {
        buf_printf(&name, "%s",
                   t->http->tls.server_name[0] != '\0' ? t->http->tls.server_name : host);
        if (name.len > 0 && name.ptr[name.len - 1] == '.')
            name.len--;
        buf_printf(&line, "Host: %s:%s", host, port);
        if (strcmp(buf_cstr(&name), host) != 0 &&
            curl_url_set(u, CURLUPART_HOST, buf_cstr(&name), 0) == CURLUE_OK &&
            curl_url_get(u, CURLUPART_URL, &renamed, 0) == CURLUE_OK) {
            *headers = curl_slist_append(*headers, buf_cstr(&line));
            buf_clear(&line);
            buf_printf(&line, "::%s:%s", host, port);
            *to = curl_slist_append(*to, buf_cstr(&line));
            curl_easy_setopt(t->easy, CURLOPT_URL, renamed);
            curl_easy_setopt(t->easy, CURLOPT_CONNECT_TO, *to);
        }
    }
    curl_free(host);
    curl_free(port);
    curl_free(renamed);
    curl_url_cleanup(u);
    buf_fini(&name);
    buf_fini(&line);
}

/* libcurl repeats a request when a connection that was open before is closed without an answer. */
static int note_sending(void *ctx, char *remote, char *local, int remote_port, int local_port)
{
    struct http_transfer *t = ctx;
    bool again = t->sends && t->sends_once;

    (void)remote;
    (void)local;
    (void)remote_port;
    t->local_port = local_port;
    t->sends = true;
    return again ? CURL_PREREQFUNC_ABORT : CURL_PREREQFUNC_OK;
}

static void set_up(struct http_transfer *t, const struct http_call *call)
{
    CURL *e = t->easy;

    curl_easy_reset(e); /* keeps the connections */
    curl_easy_setopt(e, CURLOPT_SHARE, t->http->sessions);
    curl_easy_setopt(e, CURLOPT_URL, call->url);
    curl_easy_setopt(e, CURLOPT_ERRORBUFFER, t->words);
    curl_easy_setopt(e, CURLOPT_PATH_AS_IS, 1L);
    curl_easy_setopt(e, CURLOPT_TCP_KEEPALIVE, 1L);
    curl_easy_setopt(e, CURLOPT_TCP_KEEPIDLE, (long)KEEPALIVE_S);
    curl_easy_setopt(e, CURLOPT_TCP_KEEPINTVL, (long)KEEPALIVE_S);
    curl_easy_setopt(e, CURLOPT_CONNECTTIMEOUT, DIAL_S);
    curl_easy_setopt(e, CURLOPT_DNS_CACHE_TIMEOUT, 0L); /* a server may come back elsewhere */
    curl_easy_setopt(e, CURLOPT_QUICK_EXIT, 1L);        /* no waiting for a slow name lookup */
    curl_easy_setopt(e, CURLOPT_HTTP_VERSION, (long)CURL_HTTP_VERSION_1_1);
    curl_easy_setopt(e, CURLOPT_CUSTOMREQUEST, call->method);
    curl_easy_setopt(e, CURLOPT_WRITEFUNCTION, take_body);
    curl_easy_setopt(e, CURLOPT_WRITEDATA, t);
    curl_easy_setopt(e, CURLOPT_HEADERFUNCTION, take_header);
    curl_easy_setopt(e, CURLOPT_HEADERDATA, t);
    curl_easy_setopt(e, CURLOPT_OPENSOCKETFUNCTION, open_socket);
    curl_easy_setopt(e, CURLOPT_OPENSOCKETDATA, t);
    if (call->body != NULL) {
        curl_easy_setopt(e, CURLOPT_POSTFIELDS, call->body);
        curl_easy_setopt(e, CURLOPT_POSTFIELDSIZE_LARGE, (curl_off_t)call->body_bytes);
    }
    curl_easy_setopt(e, CURLOPT_PREREQFUNCTION, note_sending);
    curl_easy_setopt(e, CURLOPT_PREREQDATA, t);
    if (call->changes && !call->keeps_connection)
        curl_easy_setopt(e, CURLOPT_FRESH_CONNECT, 1L);
    if (call->user != NULL) {
        curl_easy_setopt(e, CURLOPT_HTTPAUTH, (long)CURLAUTH_BASIC);
        curl_easy_setopt(e, CURLOPT_USERNAME, call->user);
        curl_easy_setopt(e, CURLOPT_PASSWORD, call->password);
    }
    curl_easy_setopt(e, CURLOPT_PROXY, http_proxy_for(call->url));
    curl_easy_setopt(e, CURLOPT_NOPROXY, http_proxy_exceptions());
    set_tls(t, call->url);
}

void http_begin(struct http_transfer *t, const struct http_call *call, struct http_reply *out)
{
    char type[128];

    http_reply_fini(out);
    snprintf(type, sizeof(type), "Content-Type: %s",
             call->content_type != NULL ? call->content_type : "");
    t->headers = t->connect_to = NULL;
    if (call->body != NULL)
        t->headers = curl_slist_append(t->headers, type);
    t->headers = curl_slist_append(t->headers, "Accept:");
    if (call->header != NULL)
        t->headers = curl_slist_append(t->headers, call->header);
    t->reply = out;
    t->headers_done = t->has_lines = t->sends = t->heard = false;
    t->check_ns = clock_mono_ns(&clock_system) + call->patience_ns;
    t->lines = call->lines;
    t->sends_once = call->changes;
    t->read = t->searched = 0;
    t->dialled[0] = t->words[0] = '\0';
    set_up(t, call);
    http_early_begin(t, call);
    set_server_name(t, call->url, &t->connect_to, &t->headers);
    curl_easy_setopt(t->easy, CURLOPT_HTTPHEADER, t->headers);
    curl_multi_add_handle(t->multi, t->easy);
}

void http_end(struct http_transfer *t)
{
    curl_multi_remove_handle(t->multi, t->easy);
    http_early_end(t);
    curl_slist_free_all(t->headers);
    curl_slist_free_all(t->connect_to);
    t->reply = NULL;
}
