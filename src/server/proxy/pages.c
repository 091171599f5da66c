#include "server/proxy/pages.h"

#include "base/json/jsonw.h"
#include "base/metric.h"
#include "server/proxy/proxy_priv.h"

#include <stdio.h>

#define TEXT "text/plain; charset=utf-8"

enum MHD_Result page_send(struct exchange *x, const struct page *page)
{
    struct MHD_Response *r = MHD_create_response_from_buffer(
        page->text.len, (void *)(uintptr_t)page->text.ptr, MHD_RESPMEM_MUST_COPY);

    if (r == NULL)
        return MHD_NO;
    if (page->allow != NULL)
        (void)MHD_add_response_header(r, "Allow", page->allow);
    if (page->type != NULL)
        (void)MHD_add_response_header(r, "Content-Type", page->type);
    if (page->status >= 400 && page->type != NULL && strcmp(page->type, TEXT) == 0)
        (void)MHD_add_response_header(r, "X-Content-Type-Options", "nosniff");
    if (x->conn.worker->draining)
        (void)MHD_add_response_header(r, "Connection", "close");
    if (x->http10)
        (void)MHD_set_response_options(r, MHD_RF_HTTP_1_0_SERVER, MHD_RO_END);

    enum MHD_Result rc = MHD_queue_response(x->conn.mhd, page->status, r);

    MHD_destroy_response(r);
    return rc;
}

enum MHD_Result page_message(struct exchange *x, unsigned status, const char *fmt, ...)
{
    char text[512];
    struct buf b = {0};
    va_list args;

    va_start(args, fmt);
    (void)vsnprintf(text, sizeof(text), fmt, args);
    va_end(args);

    /* An EventSource gives up after any other status. It ignores a comment, and reconnects. */
    bool comment = x->is_event_source && status > 501;

    buf_printf(&b, "%s{\"message\":", comment ? ": " : "");
    jsonw_str(&b, span_of(text));
    buf_char(&b, '}');

    enum MHD_Result rc = page_send(
        x, &(struct page){.status = comment ? 200 : status,
                          .type = comment ? "text/event-stream" : "application/json",
                          .text = buf_as_span(&b)});

    buf_fini(&b);
    return rc;
}

static enum MHD_Result send_endpoints(struct exchange *x, struct proxy *p)
{
    struct buf b = {0};

    endpoints_json(member_list_endpoints(p->members), x->conn.worker->now_s, &b);

    enum MHD_Result rc =
        page_send(x, &(struct page){.status = 200, .type = TEXT, .text = buf_as_span(&b)});

    buf_fini(&b);
    return rc;
}

static enum MHD_Result send_metrics(struct exchange *x, struct proxy *p)
{
    struct httpd_stats s;
    struct buf b = {0};

    httpd_stats(p->httpd, &s);
    metric_counter(&b, "copse_proxy_requests_total", "Requests of clients.", p->requests);
    metric_counter(&b, "copse_proxy_failures_total", "Calls to members that had no answer.",
                   p->failures);
    metric_gauge(&b, "copse_proxy_endpoints", "Client URLs of members that are known.",
                 member_list_endpoints(p->members)->n);
    metric_gauge(&b, "copse_http_connections", "Open connections of clients.", s.connections);
    p->conf.metrics(p->conf.metrics_ctx, &b);

    enum MHD_Result rc =
        page_send(x, &(struct page){.status = 200,
                                    .type = "text/plain; version=0.0.4; charset=utf-8",
                                    .text = buf_as_span(&b)});

    buf_fini(&b);
    return rc;
}

static bool came_for_metrics(const struct exchange *x, const struct proxy *p)
{
    struct sockaddr_storage at;
    socklen_t len = sizeof(at);

    return p->metrics.n > 0 && getsockname(x->conn.fd, (struct sockaddr *)&at, &len) == 0 &&
           addresses_lead_to(&p->metrics, (const struct sockaddr *)&at);
}

bool page_own(struct exchange *x, enum MHD_Result *rc)
{
    struct proxy *p = x->conn.worker->ctx;
    bool reads = x->is_read && strcmp(x->method, "GET") == 0;
    bool metrics = exchange_is_for(x, "/metrics"), livez = exchange_is_for(x, "/livez");

    if (came_for_metrics(x, p) && !metrics && !livez && !exchange_is_for(x, "/health") &&
        !exchange_is_for(x, "/readyz"))
        *rc = page_send(
            x, &(struct page){.status = 404, .type = TEXT, .text = SPAN("404 page not found\n")});
    else if (p->conf.readonly && !reads)
        *rc = page_send(x, &(struct page){.status = 501, .text = SPAN("")});
    else if (!metrics && !livez && !exchange_is_for(x, "/v2/config/local/proxy"))
        return false;
    else if (!reads)
        *rc = page_send(x, &(struct page){.status = 405,
                                          .type = TEXT,
                                          .allow = "GET",
                                          .text = SPAN("Method Not Allowed\n")});
    else if (livez)
        *rc = page_send(x, &(struct page){.status = 200, .type = TEXT, .text = SPAN("ok\n")});
    else
        *rc = metrics ? send_metrics(x, p) : send_endpoints(x, p);
    return true;
}
