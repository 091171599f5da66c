#include "cli/httpc/http_many.h"

#include "base/clock.h"
#include "base/mem.h"
#include "cli/httpc/http_priv.h"

#define WAIT_MS    60000
#define POLLED_MAX 4
#define KEPT_BYTES ((size_t)64 << 10) /* of the buffers of an idle slot */

/* One connection and its exchange. */
struct slot {
    struct http_exchange exchange;
    struct http_transfer transfer;
    struct slot *next_idle;
};

struct http_many {
    bool is_dead;            /* the server no longer answers */
    int silence_ms;          /* after which the server is checked; -1: never */
    struct http *http;
    CURLM *multi;
    struct slot *slots, *idle;
    unsigned count, running;
};

struct http_many *http_many_new_servers(struct http *like, unsigned connections)
{
    struct http_many *m = mem_zalloc(sizeof(*m));

    m->multi = http_multi_new();
    curl_multi_setopt(m->multi, CURLMOPT_MAXCONNECTS, (long)connections);
    m->http = like;
    m->silence_ms = -1;
    m->slots = mem_zalloc(connections * sizeof(*m->slots));
    m->count = connections;
    for (unsigned i = connections; i-- > 0;) {
        struct slot *slot = &m->slots[i];

        slot->transfer =
            (struct http_transfer){.http = like, .easy = curl_easy_init(), .multi = m->multi};
        CP_ASSERT(slot->transfer.easy != NULL);
        slot->next_idle = m->idle;
        m->idle = slot;
    }
    return m;
}

static void clear_outcome(struct http_exchange *e)
{
    http_reply_fini(&e->reply);
    fail_clear(&e->fail);
    e->rc = 0;
}

void http_many_free(struct http_many *m)
{
    if (m == NULL)
        return;
    for (unsigned i = 0; i < m->count; i++) {
        struct slot *slot = &m->slots[i];

        if (slot->transfer.reply != NULL)
            http_end(&slot->transfer);
        curl_easy_cleanup(slot->transfer.easy);
        clear_outcome(&slot->exchange);
        buf_fini(&slot->exchange.url);
        buf_fini(&slot->exchange.body);
    }
    curl_multi_cleanup(m->multi);
    mem_free(m->slots);
    mem_free(m);
}

struct http_exchange *http_many_idle(struct http_many *m)
{
    return m->idle != NULL ? &m->idle->exchange : NULL;
}

/* At least 1: 0 is no limit to libcurl. */
static long left_ms(const struct http_call *call)
{
    int64_t left_ns = (int64_t)(call->deadline_ns - clock_mono_ns(&clock_system));

    return left_ns >= NS_PER_MS ? (long)(left_ns / NS_PER_MS) : 1;
}

void http_many_begin(struct http_many *m, struct http_exchange *exchange)
{
    struct slot *slot = CP_CONTAINER_OF(exchange, struct slot, exchange);

    CP_ASSERT(slot == m->idle);
    m->idle = slot->next_idle;
    m->running++;
    clear_outcome(exchange);
    if (exchange->call.patience_ns > 0)
        m->silence_ms = (int)(http_silence_ns(&exchange->call) / (uint64_t)NS_PER_MS);
    http_begin(&slot->transfer, &exchange->call, &exchange->reply);
    curl_easy_setopt(slot->transfer.easy, CURLOPT_PRIVATE, slot);
    if (exchange->call.has_deadline)
        curl_easy_setopt(slot->transfer.easy, CURLOPT_TIMEOUT_MS, left_ms(&exchange->call));
}

/* NULL: no exchange has ended. */
static struct slot *take_from_curl(struct http_many *m)
{
    struct slot *slot = NULL;
    int left = 0;
    CURLMsg *msg = curl_multi_info_read(m->multi, &left);

    if (msg == NULL)
        return NULL;

    CURLcode result = msg->data.result;

    curl_easy_getinfo(msg->easy_handle, CURLINFO_PRIVATE, &slot);
    slot->exchange.rc =
        http_explain(&slot->transfer, &slot->exchange.call, result, &slot->exchange.fail);
    http_end(&slot->transfer);
    return slot;
}

/* NULL: the server was silent. */
static struct slot *wait_curl(struct http_many *m)
{
    uint64_t end_ns = clock_mono_ns(&clock_system) + (uint64_t)m->silence_ms * (uint64_t)NS_PER_MS;
    struct slot *slot;
    int active = 0;

    while ((slot = take_from_curl(m)) == NULL) {
        if (m->silence_ms >= 0 && (m->is_dead || clock_mono_ns(&clock_system) >= end_ns))
            return NULL;
        CP_ASSERT(curl_multi_perform(m->multi, &active) == CURLM_OK);
        if (active == (int)m->running)
            (void)curl_multi_poll(m->multi, NULL, 0, m->silence_ms >= 0 ? m->silence_ms : WAIT_MS,
                                  NULL);
    }
    return slot;
}

/* Ends one of the exchanges if the server no longer answers. NULL: it does. */
static struct slot *check_server(struct http_many *m)
{
    struct slot *slot = m->slots;

    while (slot->transfer.reply == NULL)
        slot++;
    m->is_dead = m->is_dead || !http_answers(m->http, &slot->exchange.call);
    if (!m->is_dead)
        return NULL;
    slot->exchange.rc =
        http_fail_silent(&slot->transfer, &slot->exchange.call, &slot->exchange.fail);
    http_end(&slot->transfer);
    return slot;
}

static struct http_exchange *release(struct http_many *m, struct slot *slot)
{
    if (slot->exchange.body.cap > KEPT_BYTES)
        buf_fini(&slot->exchange.body);
    slot->next_idle = m->idle;
    m->idle = slot;
    m->running--;
    return &slot->exchange;
}

struct http_exchange *http_many_wait(struct http_many *m)
{
    struct slot *slot = NULL;

    if (m->running == 0)
        return NULL;
    while (slot == NULL) {
        slot = wait_curl(m);
        if (slot == NULL)
            slot = check_server(m);
    }
    return release(m, slot);
}

struct http_exchange *http_many_poll(struct http_many *m, const int *fds, size_t count)
{
    struct curl_waitfd polled[POLLED_MAX] = {0};
    int active = 0;

    CP_ASSERT(count <= POLLED_MAX);
    CP_ASSERT(curl_multi_perform(m->multi, &active) == CURLM_OK);

    struct slot *slot = take_from_curl(m);

    if (slot != NULL)
        return release(m, slot);
    for (size_t i = 0; i < count; i++)
        polled[i] = (struct curl_waitfd){.fd = fds[i], .events = CURL_WAIT_POLLIN};
    (void)curl_multi_poll(m->multi, polled, (unsigned)count, WAIT_MS, NULL);
    return NULL;
}

bool http_many_retire(struct http_many *m, struct http_exchange *exchange)
{
    struct slot *slot = CP_CONTAINER_OF(exchange, struct slot, exchange);

    CP_ASSERT(slot == m->idle);
    if (m->running == 0 && slot->next_idle == NULL)
        return false;
    m->idle = slot->next_idle;
    return true;
}
