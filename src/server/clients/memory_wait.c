#include "server/clients/memory_wait.h"

#include "base/log.h"
#include "base/memory/memory_advice.h"
#include "base/num.h"

/* Counting looks instead of time keeps a pause of this process from being blamed on a client. */
#define LOOKS_IN(ms) ((ms) / MEMORY_LOOK_MS)
#define SLOW_BODY_MS 200 /* a body that takes longer keeps only the memory that it has filled */
/* A client has stalled if it has moved nothing for so long. A reader gets longer, because the
 * kernel reports its progress in large steps. */
#define STALLED_SENDER_MS 1000
#define STALLED_READER_MS 2000

bool memory_wait_begin(struct request *k, struct memory_claim *claim)
{
    struct worker *w = k->worker;
    uint64_t now_ns = clock_mono_ns(&clock_system);

    if (k->wait_is_over || w->loop.draining)
        return false;
    if (k->first_wait_ns == 0)
        k->first_wait_ns = now_ns;
    k->wait_ns = now_ns;
    if (!memory_claim_wait(claim, k->first_wait_ns))
        return true;
    for (unsigned i = 0; i < w->server->n_workers; i++) /* each must look for stalled clients */
        mailbox_wake(&w->server->workers[i]->loop.mailbox);
    return true;
}

/* The claim that counts in the present stage of K. */
static struct memory_claim *claim_of(struct request *k)
{
    return k->conn->stage == HTTPD_BODY ? &k->body_memory : &k->work_memory;
}

static struct request *request_of(struct memory_claim *claim)
{
    return claim->hold.pool == POOL_BODIES ? CP_CONTAINER_OF(claim, struct request, body_memory)
                                           : CP_CONTAINER_OF(claim, struct request, work_memory);
}

static bool must_give_up(struct request *k, uint64_t now_ns)
{
    bool is_impatient = k->is_own_client || k->is_go_client;
    uint64_t patience_ms = is_impatient ? LIMIT_MEMORY_SHORT_WAIT_MS : LIMIT_MEMORY_WAIT_MS;

    return now_ns + k->waited_ns > k->wait_ns + patience_ms * NS_PER_MS ||
           k->worker->loop.draining ||
           (k->conn->input_ended && claim_of(k)->need.pool != POOL_READS);
}

/* Changes whenever the client sends or takes something. */
static uint64_t progress_of(const struct request *k)
{
    return k->conn->stage == HTTPD_BODY ? k->conn->body_bytes : httpd_received_bytes(k->conn);
}

static bool has_stalled(const struct request *k)
{
    unsigned limit_ms = k->conn->stage == HTTPD_BODY ? STALLED_SENDER_MS : STALLED_READER_MS;

    return k->conn->stage != HTTPD_WAITING && k->quiet_looks >= LOOKS_IN(limit_ms) &&
           k->progress == progress_of(k);
}

static void look_for_stall(struct request *k)
{
    struct memory_claim *claim = claim_of(k);

    if (k->conn->stage == HTTPD_BODY && claim->hold.bytes > 0 &&
        ++k->body_looks == LOOKS_IN(SLOW_BODY_MS)) {
        k->is_slow = true;
        memory_claim_resize(claim, k->body.len);
    }

    size_t bytes = claim->hold.bytes + k->piece.bytes;

    if (k->listing != NULL)
        bytes += api_listing_held_bytes(k->listing);
    if (k->polled != NULL) /* its share, rounded up */
        bytes += (k->polled->json_len - 1) / atomic_load(&k->polled->pollers) + 1;
    if (bytes > 0 && k->conn->stage != HTTPD_WAITING) {
        uint64_t progress = progress_of(k);

        k->quiet_looks = progress == k->progress ? k->quiet_looks + 1 : 0;
        k->progress = progress;
    }
    memory_claim_stall(claim, bytes > 0 && has_stalled(k) ? bytes : 0);
}

/* Ends the waits that are over, and notes who has stalled. */
static void look(struct worker *w, uint64_t now_ns)
{
    w->memory_look_ns = now_ns + MEMORY_LOOK_MS * (uint64_t)NS_PER_MS;
    LIST_FOREACH (at, &w->loop.conns) {
        struct request *k = CP_CONTAINER_OF(at, struct client, conn.place)->request;

        if (k == NULL)
            continue;
        if (!claim_of(k)->waits) {
            look_for_stall(k);
        } else if (must_give_up(k, now_ns)) {
            memory_claim_give_up(claim_of(k));
            k->wait_is_over = true;
            list_add_tail(&w->waits_over, &k->place);
        }
    }
}

static void cut(struct request *k)
{
    log_seldom(LOG_WARN, "http.client_cut",
               LOG_S("reason", "it has stalled, and held memory that another request needs"),
               LOG_S("do", "repeat the request, or " MEMORY_ADVICE));
    if (k->conn->stage == HTTPD_BODY) {
        k->crowded_out = true;
        request_drop_body(k);
        return;
    }
    request_drop_response(k);
    httpd_close(k->conn);
}

static struct request *next_that_goes_on(struct worker *w, uint64_t now_ns)
{
    if (!list_empty(&w->waits_over)) {
        struct request *k = CP_CONTAINER_OF(w->waits_over.next, struct request, place);

        list_del(&k->place);
        return k;
    }
    for (;;) {
        struct memory_step step = client_memory_next(w->server->conf.memory, w, now_ns / NS_PER_MS);

        if (step.action == MEMORY_WAKE)
            mailbox_wake(&((struct worker *)step.owner)->loop.mailbox);
        if (step.claim == NULL)
            return NULL;

        struct request *k = request_of(step.claim);

        if (step.action == MEMORY_GRANTED) {
            k->waited_ns += num_excess(now_ns, k->wait_ns);
            return k;
        }
        if (has_stalled(k)) /* still, since the last look */
            cut(k);
    }
}

struct request *memory_wait_next(struct worker *w)
{
    uint64_t now_ns = clock_mono_ns(&clock_system);
    struct request *k;

    if (list_empty(&w->waits_over) && (now_ns >= w->memory_look_ns || w->loop.draining))
        look(w, now_ns);
    while ((k = next_that_goes_on(w, now_ns)) != NULL && k->conn->stage == HTTPD_BODY) {
        k->quiet_looks = 0;
        httpd_continue_body(k->conn);
    }
    return k;
}
