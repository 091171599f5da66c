#include "server/clients/request_log.h"

#include "base/linelog.h"
#include "base/log.h"
#include "base/num.h"
#include "data/auth/basic.h"

#include <arpa/inet.h>
#include <netinet/in.h>
#include <stdio.h>
#include <string.h>
#include <strings.h>

#define USER_BYTES   (LIMIT_ACCOUNT_NAME + 1) /* and the colon */
#define CLIENT_BYTES (INET6_ADDRSTRLEN + 10)

#define DEBUG_PATH_BYTES 512 /* longer paths are cut, so that a client cannot flood the journal */

static const char *const methods[] = {
    [V2_M_GET] = "GET",     [V2_M_HEAD] = "HEAD",     [V2_M_PUT] = "PUT",
    [V2_M_POST] = "POST",   [V2_M_DELETE] = "DELETE", [V2_M_OPTIONS] = "OPTIONS",
    [V2_M_PATCH] = "PATCH", [V2_M_OTHER] = "other",
};

static const char *address_of(const struct request *k, char out[CLIENT_BYTES])
{
    const struct sockaddr *from = httpd_client_address(k->conn);
    char host[INET6_ADDRSTRLEN];

    if (from->sa_family == AF_INET) {
        const struct sockaddr_in *in = (const struct sockaddr_in *)(const void *)from;

        inet_ntop(AF_INET, &in->sin_addr, host, sizeof(host));
        snprintf(out, CLIENT_BYTES, "%s:%u", host, ntohs(in->sin_port));
    } else if (from->sa_family == AF_INET6) {
        const struct sockaddr_in6 *in = (const struct sockaddr_in6 *)(const void *)from;

        inet_ntop(AF_INET6, &in->sin6_addr, host, sizeof(host));
        snprintf(out, CLIENT_BYTES, "[%s]:%u", host, ntohs(in->sin6_port));
    } else {
        snprintf(out, CLIENT_BYTES, "unix");
    }
    return out;
}

/* The name in "Basic <base64 of name:password>". Whether the password was right, the status tells.
 * Without such a header it is the name in the client's certificate, where that counts. */
static struct span user_of(const struct request *k, char out[USER_BYTES])
{
    struct buf scratch = {0};
    struct span name = SPAN(""), password;

    if (k->authorization.len == 0)
        return request_cert_user(k);
    if (!basic_parse(k->authorization, &scratch, &name, &password) || name.len > USER_BYTES)
        name = SPAN("");
    if (name.len > 0)
        memcpy(out, name.ptr, name.len);
    basic_wipe(&scratch);
    return span_make(out, name.len);
}

static bool is_write(enum v2_method method)
{
    return method == V2_M_PUT || method == V2_M_POST || method == V2_M_DELETE ||
           method == V2_M_PATCH;
}

/* E: what was done; NULL: nothing that has a key. */
static void audit(struct request *k, const struct api_reply *r, const struct event *e)
{
    struct linelog *log = k->worker->server->conf.audit_log;
    struct buf line = {0};
    char client[CLIENT_BYTES], name[USER_BYTES];
    struct span user = user_of(k, name);
    struct log_pair pairs[10] = {LOG_S("client", address_of(k, client))};
    unsigned n = 1;

    if (user.len > 0)
        pairs[n++] = LOG_SPAN("user", user);
    pairs[n++] = LOG_S("method", methods[k->method]);
    pairs[n++] = LOG_SPAN("path", httpd_path(k->path_query));
    if (e != NULL) { /* a POST to keys has chosen the name */
        pairs[n++] = LOG_S("action", v2_action_name(e->action));
        pairs[n++] = LOG_SPAN("key", event_path(e));
    }
    if (r->has_etcd_index)
        pairs[n++] = LOG_U("index", r->etcd_index);
    /* 500: nobody knows; the write may still happen. */
    pairs[n++] = LOG_S("outcome", r->status < 400   ? "done"
                                  : r->status < 500 ? "refused"
                                                    : "failed");
    pairs[n++] = LOG_I("status", r->status);
    pairs[n] = (struct log_pair){.key = NULL};
    log_render(&line, NULL, "write", pairs);
    linelog_add(log, buf_as_span(&line));
    buf_fini(&line);
}

/* A line for each key that a transaction has written. */
static void audit_results(struct request *k, const struct api_reply *r)
{
    for (unsigned i = 0; i < r->n_results; i++)
        if (r->results[i]->action != V2_GET)
            audit(k, r, r->results[i]);
}

/* The log's rate limit makes these lines a sample of a busy member's requests. */
static void log_for_debugging(const struct request *k)
{
    char client[CLIENT_BYTES], name[USER_BYTES];
    struct span user = user_of(k, name), path = httpd_path(k->path_query);

    path.len = num_min(path.len, DEBUG_PATH_BYTES);
    log_debug("http.request", LOG_S("client", address_of(k, client)), LOG_SPAN("user", user),
              LOG_S("method", methods[k->method]), LOG_SPAN("path", path),
              LOG_I("status", k->status));
}

void request_log_reply(struct request *k, const struct api_reply *r)
{
    const struct http_server_conf *conf = &k->worker->server->conf;

    k->status = r->status;
    if (log_level() == LOG_DEBUG)
        log_for_debugging(k);
    if (conf->audit_log == NULL || r->only_read || !(is_write(k->method) || r->changed))
        return;
    if (r->results != NULL)
        audit_results(k, r);
    else
        audit(k, r, r->event);
}

void request_log_step(struct request *k, const struct api_reply *r)
{
    if (k->worker->server->conf.audit_log != NULL)
        audit_results(k, r);
}

void request_log_end(struct request *k)
{
    struct linelog *log = k->worker->server->conf.access_log;
    struct buf line = {0};
    char client[CLIENT_BYTES];

    if (log == NULL || k->status == 0)
        return;

    uint64_t took_us = (clock_mono_ns(&clock_system) - k->begin_ns) / 1000;

    log_render(&line, NULL, "request",
               (const struct log_pair[]){LOG_S("client", address_of(k, client)),
                                         LOG_S("method", methods[k->method]),
                                         LOG_SPAN("path", httpd_path(k->path_query)),
                                         LOG_I("status", k->status),
                                         LOG_U("took_us", took_us),
                                         {.key = NULL}});
    linelog_add(log, buf_as_span(&line));
    buf_fini(&line);
}
