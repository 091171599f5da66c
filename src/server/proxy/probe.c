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

/* Only silence ends the requests that wait. A member that refuses connections may be stopping, and
 * still finish them. A slow name server says nothing about the member. */
static void on_call_end(struct call *call)
{
    struct probe *probe = CP_CONTAINER_OF(call, struct probe, call);

    if (call_status(call) == 0 && !call->deserves_repeat)
        probe->endpoint->back_s = clock_mono_ms() / 1000 + ENDPOINT_LEFT_OUT_S;
    if (call->result == CURLE_OPERATION_TIMEDOUT && !call->deserves_repeat) {
        log_seldom(LOG_WARN, "proxy.member_frozen", LOG_S("url", probe->endpoint->url),
                   LOG_S("do", "check that member: copse status"));
        probe->endpoint->freezes++;
        endpoints_put_last(probe->endpoints, probe->endpoint);
    }
    probe_stop(probe);
}

void probe_start(struct probe *probe, struct endpoints *endpoints, struct endpoint *endpoint)
{
    if (probe->endpoints != NULL)
        return;
    endpoint->probe_due_s = clock_mono_ms() / 1000 + INTERVAL_S;
    probe->endpoints = endpoints_ref(endpoints);
    probe->endpoint = endpoint;
    call_init(&probe->call, probe->trust, endpoint->url, "/version", 0);
    curl_easy_setopt(probe->call.easy, CURLOPT_TIMEOUT_MS, TIMEOUT_MS);
    calls_begin(probe->calls, &probe->call, TIMEOUT_MS, on_call_end);
}

void probe_start_if_due(struct probe *probe, struct endpoints *endpoints, struct endpoint *endpoint)
{
    if (endpoints->n > 1 && clock_mono_ms() / 1000 >= endpoint->probe_due_s)
        probe_start(probe, endpoints, endpoint);
}
