/* http: see http.h. The transfer runs on a multi handle of its own, so that its two deadlines
 * (headers; everything) are ours and exact. */
#include "base/clock.h"
#include "base/err.h"
#include "base/mem.h"
#include "cli/httpc/http_priv.h"
#include "cli/httpc/http_proxy.h"

#include <arpa/inet.h>
#include <ctype.h>
#include <errno.h>
#include <fcntl.h>
#include <netdb.h>
#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <strings.h>
#include <sys/socket.h>
#include <unistd.h>

#define DIAL_S     30L
#define FILES_SEEN 64 /* the client has few open */

static curl_socket_t open_socket(void *ctx, curlsocktype purpose, struct curl_sockaddr *a)
{
    struct http *h = ctx;
    char host[NI_MAXHOST], port[NI_MAXSERV];

    (void)purpose;
    if (h->dialled[0] == '\0' && getnameinfo(&a->addr, a->addrlen, host, sizeof(host), port,
                                             sizeof(port), NI_NUMERICHOST | NI_NUMERICSERV) == 0)
        snprintf(h->dialled, sizeof(h->dialled),
                 a->family == AF_INET6 ? "[%.50s]:%.10s" : "%.50s:%.10s", host, port);
    return socket(a->family, a->socktype | SOCK_CLOEXEC, a->protocol);
}

static size_t take_body(char *bytes, size_t size, size_t n, void *ctx)
{
    struct http *h = ctx;

    h->heard = true;
    buf_add(&h->reply->body, bytes, size * n);
    return size * n;
}

bool http_field(struct span line, const char *name, struct span *value)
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

static size_t take_header(char *bytes, size_t size, size_t n, void *ctx)
{
    struct http *h = ctx;
    struct span line = {bytes, size * n}, type;
    long status = 0;

    h->heard = true;
    curl_easy_getinfo(h->easy, CURLINFO_RESPONSE_CODE, &status);
    if (h->lines && status == 200 && http_field(line, "Content-Type", &type))
        h->reply->open = span_eq(type, SPAN("application/x-ndjson"));
    if (!take_field(line, "X-Etcd-Index", &h->reply->etcd_index) &&
        !take_field(line, "X-Etcd-Cluster-Id", &h->reply->cluster_id) &&
        !take_field(line, "ETag", &h->reply->etag) &&
        !take_field(line, "X-Copse-At", &h->reply->at) &&
        !take_field(line, "Location", &h->reply->location))
        take_field(line, "Warning", &h->reply->warning);
    if (line.len <= 2 && status >= 200)
        h->headers_done = true;
    return size * n;
}

/* The sockets with which libcurl wakes itself are open in programs that we start, unless marked. */
CURLM *http_multi_new(void)
{
    bool known[FILES_SEEN];

    for (int fd = 0; fd < FILES_SEEN; fd++)
        known[fd] = fcntl(fd, F_GETFD) >= 0;

    CURLM *multi = curl_multi_init();

    CP_ASSERT(multi != NULL);
    for (int fd = 0; fd < FILES_SEEN; fd++) {
        if (!known[fd] && fcntl(fd, F_GETFD) >= 0)
            (void)fcntl(fd, F_SETFD, FD_CLOEXEC);
    }
    return multi;
}

struct http *http_new(const struct http_tls *tls)
{
    struct http *h = mem_zalloc(sizeof(*h));

    curl_global_init(CURL_GLOBAL_DEFAULT);
    h->tls = *tls;
    h->easy = curl_easy_init();
    h->multi = http_multi_new();
    CP_ASSERT(h->easy != NULL);
    /* Each write opens a new connection. A fleet of clients must not keep them all. */
    curl_multi_setopt(h->multi, CURLMOPT_MAXCONNECTS, 1L);
    return h;
}

void http_free(struct http *h)
{
    if (h == NULL)
        return;
    curl_easy_cleanup(h->easy);
    curl_multi_cleanup(h->multi);
    curl_global_cleanup();
    mem_free(h);
}

void http_reply_fini(struct http_reply *r)
{
    buf_fini(&r->body);
    buf_fini(&r->cluster_id);
    buf_fini(&r->etcd_index);
    buf_fini(&r->etag);
    buf_fini(&r->at);
    buf_fini(&r->location);
    buf_fini(&r->warning);
    *r = (struct http_reply){0};
}

static void set_tls(struct http *h)
{
    if (h->tls.cert_file[0] != '\0') {
        curl_easy_setopt(h->easy, CURLOPT_SSLCERT, h->tls.cert_file);
        curl_easy_setopt(h->easy, CURLOPT_SSLKEY, h->tls.key_file);
    }
    if (h->tls.ca_file[0] != '\0') {
        curl_easy_setopt(h->easy, CURLOPT_CAINFO, h->tls.ca_file);
        curl_easy_setopt(h->easy, CURLOPT_CAPATH, NULL); /* else the system's would do, too */
    }
}

/* Lets the certificate be checked for another name than the host's: the one that was given, or the
 * host without the dot behind it. Connects to the host all the same. *TO is for
 * curl_slist_free_all.
 */
static void set_server_name(struct http *h, const char *url, struct curl_slist **to,
                            struct curl_slist **headers)
{
    CURLU *u = curl_url();
    char *host = NULL, *port = NULL, *renamed = NULL;
    struct buf name = {0}, line = {0};

    if (strncasecmp(url, "https:", 6) == 0 &&
        curl_url_set(u, CURLUPART_URL, url, CURLU_PATH_AS_IS) == CURLUE_OK &&
        curl_url_get(u, CURLUPART_HOST, &host, 0) == CURLUE_OK &&
        curl_url_get(u, CURLUPART_PORT, &port, CURLU_DEFAULT_PORT) == CURLUE_OK) {
        buf_printf(&name, "%s", h->tls.server_name[0] != '\0' ? h->tls.server_name : host);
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
            curl_easy_setopt(h->easy, CURLOPT_URL, renamed);
            curl_easy_setopt(h->easy, CURLOPT_CONNECT_TO, *to);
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
static int allow_once(void *ctx, char *remote, char *local, int remote_port, int local_port)
{
    struct http *h = ctx;
    bool again = h->sends;

    (void)remote;
    (void)local;
    (void)remote_port;
    (void)local_port;
    h->sends = true;
    return again ? CURL_PREREQFUNC_ABORT : CURL_PREREQFUNC_OK;
}

static void set_up(struct http *h, const struct http_call *call)
{
    CURL *e = h->easy;

    curl_easy_reset(e); /* keeps the connections */
    curl_easy_setopt(e, CURLOPT_URL, call->url);
    curl_easy_setopt(e, CURLOPT_ERRORBUFFER, h->words);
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
    curl_easy_setopt(e, CURLOPT_WRITEDATA, h);
    curl_easy_setopt(e, CURLOPT_HEADERFUNCTION, take_header);
    curl_easy_setopt(e, CURLOPT_HEADERDATA, h);
    curl_easy_setopt(e, CURLOPT_OPENSOCKETFUNCTION, open_socket);
    curl_easy_setopt(e, CURLOPT_OPENSOCKETDATA, h);
    if (call->body != NULL) {
        curl_easy_setopt(e, CURLOPT_POSTFIELDS, call->body);
        curl_easy_setopt(e, CURLOPT_POSTFIELDSIZE_LARGE, (curl_off_t)call->body_bytes);
    }
    if (call->changes) {
        curl_easy_setopt(e, CURLOPT_FRESH_CONNECT, call->keeps_connection ? 0L : 1L);
        curl_easy_setopt(e, CURLOPT_PREREQFUNCTION, allow_once);
        curl_easy_setopt(e, CURLOPT_PREREQDATA, h);
    }
    if (call->user != NULL) {
        curl_easy_setopt(e, CURLOPT_HTTPAUTH, (long)CURLAUTH_BASIC);
        curl_easy_setopt(e, CURLOPT_USERNAME, call->user);
        curl_easy_setopt(e, CURLOPT_PASSWORD, call->password);
    }
    curl_easy_setopt(e, CURLOPT_PROXY, http_proxy_for(call->url));
    curl_easy_setopt(e, CURLOPT_NOPROXY, http_proxy_exceptions());
    set_tls(h);
}

static int out_of_time(const struct http *h, const struct http_call *call, struct fail *f)
{
    uint64_t now = clock_mono_ns(&clock_system);

    if (call->has_deadline && now >= call->deadline_ns) {
        buf_lit(&f->text, "context deadline exceeded");
        f->connection = true;
        f->final = true;
        f->sent = http_is_sent(h, call, CURLE_OPERATION_TIMEDOUT);
        return ERR_NET;
    }
    if (call->has_header_deadline && !h->headers_done && now >= call->header_deadline_ns) {
        buf_printf(&f->text, "client: endpoint %s exceeded header timeout", call->endpoint);
        f->sent = http_is_sent(h, call, CURLE_OPERATION_TIMEDOUT);
        return ERR_NET;
    }
    return 0;
}

/* Fails if the server is silent and no longer answers anything. */
static int check_silence(struct http *h, const struct http_call *call, struct fail *f)
{
    int rc = 0;

    if (call->patience_ns == 0 || (!h->heard && clock_mono_ns(&clock_system) < h->check_ns))
        return 0;
    if (!h->heard)
        rc = http_answers(&h->tls, call) ? 0 : http_fail_silent(call, f);
    h->heard = false;
    h->check_ns = clock_mono_ns(&clock_system) + http_silence_ns(call);
    return rc;
}

/* How long the next wait may be, in ms, rounded up; at most a minute. */
static int wait_ms(const struct http *h, const struct http_call *call)
{
    uint64_t now = clock_mono_ns(&clock_system);
    uint64_t until = now + 60 * (uint64_t)NS_PER_S;

    if (call->has_deadline && call->deadline_ns < until)
        until = call->deadline_ns;
    if (call->has_header_deadline && !h->headers_done && call->header_deadline_ns < until)
        until = call->header_deadline_ns;
    if (call->patience_ns > 0 && h->check_ns < until)
        until = h->check_ns;
    if (until <= now)
        return 0;
    return (int)((until - now + (uint64_t)NS_PER_MS - 1) / (uint64_t)NS_PER_MS);
}

/* The transfer has ended. */
static int result_of(struct http *h, const struct http_call *call, struct fail *f)
{
    int left = 0;
    CURLMsg *m = curl_multi_info_read(h->multi, &left);

    CP_ASSERT(m != NULL);
    return m->data.result == CURLE_OK ? 0 : http_explain(h, call, m->data.result, f);
}

void http_end_with_reader(struct http *h)
{
    h->ends_with_reader = true;
}

static void wait_for_more(struct http *h, const struct http_call *call)
{
    struct curl_waitfd reader = {.fd = STDOUT_FILENO}; /* errors come without being asked for */

    (void)curl_multi_poll(h->multi, &reader, h->ends_with_reader, wait_ms(h, call), NULL);
    if (reader.revents != 0) {
        h->ends_with_reader = false;
        raise(SIGPIPE);
    }
}

static int transfer(struct http *h, const struct http_call *call, struct fail *f)
{
    int running = 1, rc = 0;

    for (;;) {
        rc = out_of_time(h, call, f);
        if (rc != 0)
            return rc;
        CP_ASSERT(curl_multi_perform(h->multi, &running) == CURLM_OK);
        if (h->headers_done && h->reply->open)
            return 0;
        if (running == 0)
            return result_of(h, call, f);
        rc = check_silence(h, call, f);
        if (rc != 0)
            return rc;
        wait_for_more(h, call);
    }
}

void http_begin(struct http *h, const struct http_call *call, struct http_reply *out)
{
    char type[128];

    http_reply_fini(out);
    snprintf(type, sizeof(type), "Content-Type: %s",
             call->content_type != NULL ? call->content_type : "");
    h->headers = h->connect_to = NULL;
    if (call->body != NULL)
        h->headers = curl_slist_append(h->headers, type);
    h->headers = curl_slist_append(h->headers, "Expect:");
    h->headers = curl_slist_append(h->headers, "Accept:");
    if (call->header != NULL)
        h->headers = curl_slist_append(h->headers, call->header);
    h->reply = out;
    h->headers_done = h->sends = h->heard = false;
    h->check_ns = clock_mono_ns(&clock_system) + call->patience_ns;
    h->lines = call->lines;
    h->read = 0;
    h->dialled[0] = h->words[0] = '\0';
    set_up(h, call);
    set_server_name(h, call->url, &h->connect_to, &h->headers);
    curl_easy_setopt(h->easy, CURLOPT_HTTPHEADER, h->headers);
    curl_multi_add_handle(h->multi, h->easy);
}

void http_end(struct http *h)
{
    long status = 0;

    curl_easy_getinfo(h->easy, CURLINFO_RESPONSE_CODE, &status);
    h->reply->status = (int)status;
    curl_multi_remove_handle(h->multi, h->easy);
    curl_slist_free_all(h->headers);
    curl_slist_free_all(h->connect_to);
    h->reply = NULL;
}

int http_do(struct http *h, const struct http_call *call, struct http_reply *out, struct fail *f)
{
    http_begin(h, call, out);

    int rc = transfer(h, call, f);

    if (rc == 0 && out->open) {
        out->status = 200;
    } else {
        out->open = false;
        http_end(h);
    }
    return rc;
}

/* Gives the next line of what has come. */
static bool take_line(struct http *h, struct span *line)
{
    struct buf *body = &h->reply->body;
    const char *end = NULL;

    if (body->len > h->read)
        end = memchr(body->ptr + h->read, '\n', body->len - h->read);
    if (end == NULL)
        return false;
    *line = span_make(body->ptr + h->read, (size_t)(end - body->ptr) - h->read);
    h->read += line->len + 1;
    return true;
}

static void forget_read(struct http *h)
{
    struct buf *body = &h->reply->body;

    if (h->read == 0)
        return;
    memmove(body->ptr, body->ptr + h->read, body->len - h->read);
    body->len -= h->read;
    h->read = 0;
}

/* The response has ended, properly or not. */
static int ended(struct http *h, const struct http_call *call, struct fail *f)
{
    if (result_of(h, call, f) == 0)
        buf_lit(&f->text, "EOF");
    return ERR_NET;
}

int http_next_line(struct http *h, uint64_t deadline_ns, struct span *line, struct fail *f)
{
    const struct http_call call = {
        .method = "GET", .url = "", .has_deadline = true, .deadline_ns = deadline_ns};
    int running = 1, rc = 0;

    if (take_line(h, line))
        return 0;
    forget_read(h);
    for (;;) {
        CP_ASSERT(curl_multi_perform(h->multi, &running) == CURLM_OK);
        if (take_line(h, line))
            return 0;
        rc = running == 0 ? ended(h, &call, f) : out_of_time(h, &call, f);
        if (rc != 0)
            return rc;
        wait_for_more(h, &call);
    }
}

void http_close(struct http *h)
{
    h->reply->open = false;
    http_end(h);
}
