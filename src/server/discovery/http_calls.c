#include "server/discovery/http_calls.h"

#include "base/proto/limits.h"

#include <curl/curl.h>
#include <stdlib.h>

#define CONNECT_S   5L
#define KEEP_IDLE_S 15L
#define KEEP_EACH_S 5L

void http_calls_begin(void)
{
    CP_ASSERT(curl_global_init(CURL_GLOBAL_DEFAULT) == CURLE_OK);
}

void http_calls_end(void)
{
    curl_global_cleanup();
}

static size_t on_body(char *bytes, size_t size, size_t n, void *ctx)
{
    struct discovery_reply *out = ctx;
    if (out->body.len + size * n > LIMIT_REGISTRY_BYTES)
        return 0;
    buf_add(&out->body, bytes, size * n);
    return size * n;
}

static void set_up(CURL *easy, const struct http_calls *h, const struct discovery_request *rq,
                   const char *url)
{
    curl_easy_setopt(easy, CURLOPT_URL, url);
    curl_easy_setopt(easy, CURLOPT_PROTOCOLS_STR, "http,https");
    curl_easy_setopt(easy, CURLOPT_HTTP_VERSION, (long)CURL_HTTP_VERSION_1_1);
    curl_easy_setopt(easy, CURLOPT_NOSIGNAL, 1L);
    curl_easy_setopt(easy, CURLOPT_PROXY, "");
    curl_easy_setopt(easy, CURLOPT_CONNECTTIMEOUT, CONNECT_S);
    curl_easy_setopt(easy, CURLOPT_TIMEOUT, (long)rq->timeout_s);
    curl_easy_setopt(easy, CURLOPT_TCP_KEEPALIVE, 1L);
    curl_easy_setopt(easy, CURLOPT_TCP_KEEPIDLE, KEEP_IDLE_S);
    curl_easy_setopt(easy, CURLOPT_TCP_KEEPINTVL, KEEP_EACH_S);
    if (h->ca_file[0] != '\0') {
        curl_easy_setopt(easy, CURLOPT_CAINFO, h->ca_file);
        curl_easy_setopt(easy, CURLOPT_CAPATH, NULL); /* else the system's would do, too */
    }
    if (rq->form.len > 0) {
        curl_easy_setopt(easy, CURLOPT_CUSTOMREQUEST, "PUT");
        curl_easy_setopt(easy, CURLOPT_POSTFIELDSIZE_LARGE, (curl_off_t)rq->form.len);
        curl_easy_setopt(easy, CURLOPT_POSTFIELDS, rq->form.ptr);
    }
}

/* Each call has a connection of its own: on one that is used again, libcurl may send a request
 * twice. */
int http_calls_ask(void *ctx, const struct discovery_request *rq, struct discovery_reply *out,
                   struct err *e)
{
    const struct http_calls *h = ctx;
    char words[CURL_ERROR_SIZE] = "";
    struct buf url = {0};
    struct curl_header *index;
    long status = 0, sent = 0;
    CURL *easy = curl_easy_init();
    CP_ASSERT(easy != NULL);
    *out = (struct discovery_reply){.status = 0};
    buf_printf(&url, "%s%s", h->url, rq->path);
    set_up(easy, h, rq, buf_cstr(&url));
    curl_easy_setopt(easy, CURLOPT_ERRORBUFFER, words);
    curl_easy_setopt(easy, CURLOPT_WRITEFUNCTION, on_body);
    curl_easy_setopt(easy, CURLOPT_WRITEDATA, out);
    CURLcode rc = curl_easy_perform(easy);
    curl_easy_getinfo(easy, CURLINFO_RESPONSE_CODE, &status);
    curl_easy_getinfo(easy, CURLINFO_REQUEST_SIZE, &sent);
    if (curl_easy_header(easy, "X-Etcd-Index", 0, CURLH_HEADER, -1, &index) == CURLHE_OK)
        out->index = strtoull(index->value, NULL, 10);
    curl_easy_cleanup(easy);
    buf_fini(&url);
    out->status = (int)status;
    out->sent = sent > 0;
    out->late = rc == CURLE_OPERATION_TIMEDOUT;
    if (rc == CURLE_OK)
        return 0;
    if (rc == CURLE_WRITE_ERROR)
        return err_set(e, ERR_NET, "the answer has more than %d bytes", LIMIT_REGISTRY_BYTES);
    return err_set(e, ERR_NET, "%s", words[0] != '\0' ? words : curl_easy_strerror(rc));
}
