#include "client/httpc/http_many.h"

#include "base/clock.h"
#include "base/mem.h"
#include "base/num.h"
#include "client/httpc/http_priv.h"

#include <poll.h>

#define WAIT_MS    60000
#define POLLED_MAX 4
#define KEPT_BYTES ((size_t)64 << 10) /* of the buffers of an idle slot */

/* One connection and its exchange. */
struct slot {
    struct http_exchange exchange;
    struct http_transfer transfer;
};

struct http_many {
    bool is_dead;   /* the server no longer answers */
    int silence_ms; /* after which the server is checked; -1: never */
    struct http *http;
    struct http_pool *pool; /* while exchanges are running */
    struct slot *slots;
    unsigned count, running, running_max;
};

struct http_many *http_many_new_servers(struct http *like, unsigned connections)
{
    struct http_many *m = mem_zalloc(sizeof(*m));

    m->http = like;
    m->silence_ms = -1;
    m->slots = mem_zalloc(connections * sizeof(*m->slots));
    m->count = m->running_max = connections;
    for (unsigned i = 0; i < connections; i++) {
        m->slots[i].transfer =
            (struct http_transfer){.http = like, .easy = mem_require(curl_easy_init())};
    }
    return m;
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
        http_reply_fini(&slot->exchange.reply);
        fail_fini(&slot->exchange.fail);
        buf_fini(&slot->exchange.url);
        buf_fini(&slot->exchange.body);
    }
    if (m->running > 0)
        http_pool_give_back(m->pool);
    mem_free(m->slots);
    mem_free(m);
}

/* Returns the first slot that is running, or the first that is not. There must be one. */
static struct slot *find_slot(const struct http_many *m, bool is_running)
{
    struct slot *slot = m->slots;

    while ((slot->transfer.reply != NULL) != is_running)
        slot++;
    return slot;
}

struct http_exchange *http_many_idle(struct http_many *m)
{
    return m->running < m->running_max ? &find_slot(m, false)->exchange : NULL;
}

bool http_many_is_busy(const struct http_many *m)
{
    return m->running > 0;
}

void http_many_begin(struct http_many *m, struct http_exchange *exchange)
{
    struct slot *slot = CP_CONTAINER_OF(exchange, struct slot, exchange);
    const struct http_call *call = &exchange->call;
    uint64_t left_ms = num_excess(call->deadline_ns, clock_mono_ns(&clock_system)) / NS_PER_MS;

    if (m->running++ == 0)
        m->pool = http_pool_take(m->http, call, m->count);
    slot->transfer.pool = m->pool;
    fail_clear(&exchange->fail);
    if (call->patience_ns > 0)
        m->silence_ms = (int)(http_silence_ns(call) / (uint64_t)NS_PER_MS);
    http_begin(&slot->transfer, call, &exchange->reply);
    curl_easy_setopt(slot->transfer.easy, CURLOPT_PRIVATE, slot);
    if (call->deadline_ns > 0) /* 0 ms would be no limit to libcurl */
        curl_easy_setopt(slot->transfer.easy, CURLOPT_TIMEOUT_MS, (long)num_max(left_ms, 1));
}

static struct http_exchange *release(struct http_many *m, struct slot *slot, int rc)
{
    http_end(&slot->transfer);
    if (slot->exchange.body.cap > KEPT_BYTES)
        buf_fini(&slot->exchange.body);
    slot->exchange.rc = rc;
    if (--m->running == 0)
        http_pool_give_back(m->pool);
    return &slot->exchange;
}

/* NULL: no exchange has ended. */
static struct http_exchange *take_ended(struct http_many *m)
{
    struct slot *slot = NULL;
    int left = 0;
    CURLMsg *msg = curl_multi_info_read(m->pool->multi, &left);

    if (msg == NULL)
        return NULL;
    curl_easy_getinfo(msg->easy_handle, CURLINFO_PRIVATE, &slot);

    struct http_exchange *x = &slot->exchange;

    return release(m, slot, http_explain(&slot->transfer, &x->call, msg->data.result, &x->fail));
}

/* Fails one exchange, because libcurl cannot run any. */
static struct http_exchange *give_up(struct http_many *m)
{
    struct slot *slot = find_slot(m, true);
    struct http_exchange *x = &slot->exchange;

    return release(m, slot, http_explain(&slot->transfer, &x->call, CURLE_FAILED_INIT, &x->fail));
}

/* NULL: the server was silent. */
static struct http_exchange *wait_for_end(struct http_many *m)
{
    uint64_t end_ms = clock_mono_ms() + (uint64_t)m->silence_ms;
    struct http_exchange *ended;
    int active = 0;

    while ((ended = take_ended(m)) == NULL) {
        if (m->silence_ms >= 0 && (m->is_dead || clock_mono_ms() >= end_ms))
            return NULL;
        if (http_pool_perform(m->pool, &active) != CURLM_OK)
            return give_up(m);
        if (active == (int)m->running)
            (void)curl_multi_poll(m->pool->multi, NULL, 0, m->silence_ms >= 0 ? m->silence_ms : WAIT_MS,
                                  NULL);
    }
    return ended;
}

struct http_exchange *http_many_wait(struct http_many *m)
{
    struct http_exchange *x = NULL;

    while (m->running > 0 && (x = wait_for_end(m)) == NULL) {
        struct slot *slot = find_slot(m, true);

        x = &slot->exchange;
        m->is_dead = m->is_dead || !http_answers(m->http, &x->call);
        if (m->is_dead)
            return release(m, slot, http_fail_silent(&slot->transfer, &x->call, &x->fail));
    }
    return x;
}

struct http_exchange *http_many_poll(struct http_many *m, const int *fds, size_t count)
{
    struct curl_waitfd polled[POLLED_MAX] = {0};
    struct pollfd alone[POLLED_MAX] = {0};
    int active = 0;

    CP_ASSERT(count <= POLLED_MAX);
    for (size_t i = 0; i < count; i++) {
        polled[i] = (struct curl_waitfd){.fd = fds[i], .events = CURL_WAIT_POLLIN};
        alone[i] = (struct pollfd){.fd = fds[i], .events = POLLIN};
    }
    if (m->running == 0) {
        (void)poll(alone, count, WAIT_MS);
        return NULL;
    }
    if (http_pool_perform(m->pool, &active) != CURLM_OK)
        return give_up(m);

    struct http_exchange *ended = take_ended(m);

    if (ended == NULL)
        (void)curl_multi_poll(m->pool->multi, polled, (unsigned)count, WAIT_MS, NULL);
    return ended;
}

bool http_many_retire(struct http_many *m)
{
    if (m->running_max == 1)
        return false;
    m->running_max = (m->running_max + m->running) / 2;
    return true;
}
