/* Method: the HTTP method by which a member or a proxy serves a request. */
#pragma once

#include "net/httpd/httpd.h"

/* Returns the method of HEAD, but GET for a balancer's check of /readyz. HAProxy checks with
 * OPTIONS by default, which would always succeed. That is still right for a browser's preflight,
 * which has an Origin, and for /health, where users of etcd rely on it. */
static inline struct span method_to_serve(const struct httpd_head *head)
{
    bool is_check = span_eq(head->method, SPAN("OPTIONS")) &&
                    span_eq(httpd_path(head->target), SPAN("/readyz")) &&
                    httpd_find_header(head, "Origin").len == 0;

    return is_check ? SPAN("GET") : head->method;
}
