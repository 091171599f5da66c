#include "server/proxy/probe.h"

#include "base/clock.h"
#include "base/log.h"

#define TIMEOUT_MS 5000L
#define INTERVAL_S 5

void probe_stop(struct probe *probe)
{
    call_fini(&probe->call);
    endpoints_unref(probe->endpoints);
    probe->endpoints = NULL;
}

/* Only silence ends requests. A member that refuses connections may be stopping, and still finish
 * the requests that it has. A slow name server says nothing about the member. */
static void on_call_end(struct call *call)
{
    struct probe *probe = CP_CONTAINER_OF(call, struct probe, call);

    if (call->result != CURLE_OK && !call->deserves_repeat)
        probe->endpoint->back_s = clock_mono_ms() / 1000 + ENDPOINT_LEFT_OUT_S;
    if (call->result == CURLE_OPERATION_TIMEDOUT && !call->deserves_repeat) {
        log_seldom(LOG_WARN, "proxy.member_frozen", LOG_S("url", probe->endpoint->url),
                   LOG_S("do", "check that member: copse status"));
        probe->endpoint->freezes++;
        endpoints_put_last(probe->endpoints, probe->endpoint);
    }
    probe_stop(probe);
}

void probe_start_if_due(struct probe *probe, struct endpoints *endpoints, struct endpoint *endpoint)
{
    uint64_t now_s = clock_mono_ms() / 1000;

    if (probe->endpoints != NULL || endpoints->n == 1 || now_s < endpoint->probe_due_s)
        return;
    endpoint->probe_due_s = now_s + INTERVAL_S;
    probe->endpoints = endpoints_ref(endpoints);
    probe->endpoint = endpoint;
    call_init(&probe->call, probe->trust, endpoint->url, "/version", 0);
    curl_easy_setopt(probe->call.easy, CURLOPT_TIMEOUT_MS, TIMEOUT_MS);
    calls_begin(probe->calls, &probe->call, TIMEOUT_MS, on_call_end);
}
