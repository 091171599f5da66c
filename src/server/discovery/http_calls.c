#include "server/discovery/http_calls.h"

#include "base/proto/limits.h"
#include "net/call/call.h"

#define CONNECT_S 5L

int http_calls_ask(void *ctx CP_UNUSED, const struct discovery_request *rq,
                   struct discovery_reply *out, struct err *e)
{
    const struct peer_trust trust = {.ca_file = NULL};
    struct call c;
    long sent = 0;
    int rv = 0;
    call_init(&c, &trust, rq->url, rq->path, LIMIT_REGISTRY_BYTES);
    curl_easy_setopt(c.easy, CURLOPT_CONNECTTIMEOUT, CONNECT_S);
    if (rq->form.len > 0) {
        call_set_text(&c, CURLOPT_CUSTOMREQUEST, "PUT");
        curl_easy_setopt(c.easy, CURLOPT_POSTFIELDSIZE_LARGE, (curl_off_t)rq->form.len);
        curl_easy_setopt(c.easy, CURLOPT_POSTFIELDS, rq->form.ptr);
    }
    if (!call_run(&c, rq->timeout_s * 1000L))
        rv = c.result == CURLE_WRITE_ERROR
                 ? err_set(e, ERR_NET, "the response has more than %d bytes", LIMIT_REGISTRY_BYTES)
                 : err_set(e, ERR_NET, "%s", call_error(&c));
    curl_easy_getinfo(c.easy, CURLINFO_REQUEST_SIZE, &sent);
    *out = (struct discovery_reply){.status = call_status(&c),
                                    .index = call_header_number(&c, "X-Etcd-Index", 10),
                                    .late = c.result == CURLE_OPERATION_TIMEDOUT,
                                    .sent = sent > 0};
    buf_span(&out->body, buf_as_span(&c.body));
    call_fini(&c);
    return rv;
}
