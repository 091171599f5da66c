#include "server/clients/client_watch.h"

#include "api/watch/watch_lines.h"
#include "base/clock.h"
#include "base/log.h"
#include "base/mem.h"
#include "net/httpd/socket_batch.h"
#include "server/clients/request.h"
#include "server/clients/watch_reply.h"
#include "server/clients/watch_socket.h"

#include <sys/socket.h>

/* A body that was asked for within so many passes is not held up by its client. */
#define KEEPS_UP_PASSES 2
/* Watches that read on in a long history in one pass: about 0.2 ms, for which all others wait. */
#define BEHIND_A_PASS 16

/* ---- the engine ---- */

/* The engine has S, or has given it back. */
static void count_held(struct client_watch *s, bool held)
{
    s->held = held;
    s->worker->watches += held ? 1 : -1U;
    s->worker->loop.awaited += held ? 1 : -1U;
}

static void leave_engine(struct client_watch *s)
{
    if (!s->held || !s->opened || s->leaving) /* else client_watch_opened does it */
        return;
    s->leaving = true;
    engine_unwatch(s->worker->server->api->engine, &s->stream.watch);
}

/* Gives it back as soon as the stream has no use for it. */
static void follow_phase(struct client_watch *s)
{
    if (s->stream.phase != WATCH_ASKED && s->stream.phase != WATCH_LIVE)
        leave_engine(s);
}

static void begin_live(struct client_watch *s);

/* False: not now. */
static bool ask_engine(struct client_watch *s)
{
    struct engine *engine = s->worker->server->api->engine;
    struct event *event;

    if (s->held) /* client_watch_closed comes, and asks again */
        return false;
    s->stream.watch.subscription.after = s->stream.at;
    s->opened = s->leaving = false;
    count_held(s, true);
    if (engine_watch_at_once(engine, &s->stream.watch, &event)) {
        s->opened = true;
        watch_stream_opened(&s->stream);
        if (event != NULL)
            client_watch_event(s, event);
        else
            begin_live(s);
        return true;
    }
    if (!engine_watch(engine, &s->stream.watch)) {
        count_held(s, false);
        if (s->request != NULL && s->request->state == REQUEST_OPENING)
            s->request->refused = true;
        else
            client_watch_note(s);
        return false;
    }
    worker_gave(s->worker);
    return true;
}

/* ---- the end ---- */

static void client_watch_free(struct client_watch *s)
{
    CP_ASSERT(s->request == NULL && s->fd < 0 && !s->held);
    watch_stream_fini(&s->stream);
    mem_free(s);
}

void client_watch_let_go(struct client_watch *s)
{
    if (s->request != NULL)
        s->request->watch = NULL;
    s->request = NULL;
    CP_ASSERT(s->fd < 0);
    atomic_fetch_sub_explicit(&s->worker->server->watches, 1, memory_order_relaxed);
    list_del(&s->place);
    s->due = false;
    watch_stream_stop(&s->stream);
    if (!s->held)
        client_watch_free(s);
    else
        leave_engine(s);
}

static bool has_client(const struct client_watch *s)
{
    return s->request != NULL || s->fd >= 0;
}

/* ---- what the engine sent ---- */

void client_watch_opened(struct client_watch *s)
{
    s->opened = true;
    if (s->stream.watch.code != V2_OK)
        count_held(s, false);
    if (!has_client(s)) {
        if (s->held)
            leave_engine(s);
        else
            client_watch_free(s);
        return;
    }
    watch_stream_opened(&s->stream);
    follow_phase(s);
    s->fresh = s->stream.phase == WATCH_LIVE;
    client_watch_note(s);
}

void client_watch_closed(struct client_watch *s)
{
    count_held(s, false);
    s->leaving = false;
    if (has_client(s))
        client_watch_note(s); /* it may want to be live again */
    else
        client_watch_free(s);
}

/* Is it the client that keeps the lines waiting? A burst alone is no reason to drop them. */
static bool is_held_up(const struct client_watch *s)
{
    if (s->fd >= 0)
        return s->blocked;
    /* Suspended, it waits for lines. */
    return s->request->state == REQUEST_STREAMING && !s->request->conn.suspended &&
           s->worker->loop.passes - s->asked > KEEPS_UP_PASSES;
}

/* What the client does not take is dropped; it continues from the history. */
static void fall_back(struct client_watch *s)
{
    atomic_fetch_add_explicit(&s->worker->server->overflows, 1, memory_order_relaxed);
    log_info("watch.overflow", LOG_U("undelivered", s->stream.queue.n));
    watch_stream_fall_back(&s->stream, s->sent > 0);
    follow_phase(s);
}

void client_watch_event(struct client_watch *s, struct event *event)
{
    if (!has_client(s)) {
        event_unref(event);
        return;
    }
    if (s->stream.phase == WATCH_LIVE && s->stream.queue.n >= LIMIT_WATCHER_EVENTS && is_held_up(s))
        fall_back(s);
    if (s->stream.phase == WATCH_LIVE)
        metric_count(&s->worker->metrics.events, 1);
    watch_stream_event(&s->stream, event);
    if (!s->stream.spec.stream && !s->leaving) /* the engine has forgotten it */
        count_held(s, false);
    s->spoke_s = s->worker->loop.now_s;
    client_watch_note(s);
}

void client_watch_ended(struct client_watch *s)
{
    if (!has_client(s))
        return;
    watch_stream_ended(&s->stream);
    follow_phase(s);
    client_watch_note(s);
}

/* ---- lines for the client ---- */

/* Not by the worker's clock, which has only seconds: it would end a watch early. */
static bool is_timed_out(const struct client_watch *s)
{
    return s->end_ns != UINT64_MAX && clock_mono_ns(&clock_system) >= s->end_ns;
}

/* With an empty queue. True: the time-out has ended it, and its last lines are queued. */
static bool end_in_time(struct client_watch *s)
{
    if (s->stream.phase != WATCH_LIVE || s->fresh || !is_timed_out(s))
        return false;
    watch_stream_end(&s->stream, s->worker->complete);
    follow_phase(s);
    return true;
}

bool client_watch_fill(struct client_watch *s)
{
    struct worker *w = s->worker;
    enum watch_need need = watch_stream_next(&s->stream, w->loop.now_s);

    if (s->stream.reset != RESET_NONE)
        atomic_fetch_add_explicit(&w->server->resets[s->stream.reset], 1, memory_order_relaxed);
    s->stream.reset = RESET_NONE;
    switch (need) {
    case WATCH_HAS_LINES:
        s->spoke_s = w->loop.now_s;
        client_watches_judge(w); /* the lines may be newer than the accounts that were seen last */
        return true;
    case WATCH_HAS_WORK:
        s->due = false;
        list_del(&s->place);
        list_add_tail(&w->watches_behind, &s->place);
        return false;
    case WATCH_ASKS:
        if (!ask_engine(s))
            watch_stream_not_asked(&s->stream);
        return s->stream.queue.n > 0;
    case WATCH_WAITS:
        return end_in_time(s);
    }
    CP_NEVER("a need of a stream");
}

bool client_watch_sent(struct client_watch *s)
{
    struct event *line = watch_queue_take(&s->stream.queue);
    bool last = watch_line_is_end(line) || !s->stream.spec.stream;

    event_unref(line);
    s->sent = 0;
    return last;
}

void client_watch_note(struct client_watch *s)
{
    if (s->due || s->blocked)
        return;
    s->due = true;
    s->due_run = s->worker->watch_runs;
    list_del(&s->place);
    list_add_tail(&s->worker->watches_due, &s->place);
}

static void look_at_clock(struct client_watch *s)
{
    uint64_t now_s = s->worker->loop.now_s;

    if (s->stream.phase != WATCH_LIVE || s->stream.queue.n > 0)
        return;
    if (!end_in_time(s)) {
        if (!s->stream.spec.follows || now_s - s->spoke_s < LIMIT_WATCH_SILENT_S)
            return;
        watch_stream_sync(&s->stream, s->worker->complete);
        s->spoke_s = now_s;
    }
    client_watch_note(s);
}

/* All that belongs to the turn in which the engine took S has come. */
static void begin_live(struct client_watch *s)
{
    s->fresh = false;
    if (s->stream.phase != WATCH_LIVE)
        return;
    if (s->stream.at < s->stream.watch.etcd_index)
        s->stream.at = s->stream.watch.etcd_index;
    if (s->stream.spec.follows && s->stream.spec.after == WATCH_FROM_NOW && !s->was_live &&
        !is_timed_out(s))
        watch_stream_sync(&s->stream, s->stream.at);
    s->was_live = true;
    look_at_clock(s);
}

static bool has_lines(struct client_watch *s)
{
    return s->stream.queue.n > 0 || client_watch_fill(s) || s->stream.broken;
}

/* OPENING: can the request be answered? */
static bool has_answer(struct client_watch *s)
{
    return has_lines(s) || s->request->refused || s->stream.phase == WATCH_LIVE;
}

/* Suspended: wakes the connection if there is something to send, or to answer. */
static void run_request(struct client_watch *s)
{
    struct request *k = s->request;

    if (k->state == REQUEST_OPENING) {
        if (!has_answer(s))
            return;
        request_move(k, REQUEST_OPENED);
        httpd_resume(&k->conn);
    } else if (has_lines(s) && k->state == REQUEST_STREAMING && k->conn.suspended) {
        s->asked = s->worker->loop.passes;
        httpd_resume(&k->conn);
    }
}

enum MHD_Result client_watch_open(struct request *k, struct api_result *r)
{
    struct worker *w = worker_of(k);
    struct client_watch *s = mem_zalloc(sizeof(*s));

    watch_stream_init(&s->stream, &r->watch, w->server->api->engine, &w->server->shared_pins,
                      w->loop.number);
    s->worker = w;
    s->request = k;
    s->fd = -1;
    s->spoke_s = w->loop.now_s;
    s->end_ns = UINT64_MAX;
    if (s->stream.spec.has_timeout)
        s->end_ns = clock_mono_ns(&clock_system) + s->stream.spec.timeout_s * (uint64_t)NS_PER_S;
    s->stream.watch.owner = s;
    s->stream.watch.subscription.push = engine_callback_push;
    s->stream.watch.opened = engine_callback_opened;
    s->stream.watch.ended = engine_callback_ended;
    s->stream.watch.closed = engine_callback_closed;
    api_reply_fini(&r->reply);
    k->watch = s;
    list_add_tail(&w->watches_idle, &s->place);
    request_move(k, REQUEST_OPENING);
    if (has_answer(s)) {
        request_move(k, REQUEST_OPENED);
        return watch_reply(k);
    }
    httpd_suspend(&k->conn);
    return MHD_YES;
}

/* Watches whose sockets are written to together. */
struct flush {
    struct client_watch *watches[SOCKET_BATCH_MAX];
    unsigned n;
};

static void flush(struct flush *f)
{
    watch_sockets_flush(f->watches, f->n);
    f->n = 0;
}

static void run(struct client_watch *s, struct flush *f)
{
    s->due = false;
    list_del(&s->place);
    list_add_tail(&s->worker->watches_idle, &s->place);
    if (s->fresh)
        begin_live(s);
    if (s->fd < 0) {
        run_request(s);
        return;
    }
    f->watches[f->n++] = s;
    if (f->n == SOCKET_BATCH_MAX)
        flush(f);
}

void client_watches_run(struct worker *w)
{
    struct flush f = {.n = 0};

    w->watch_runs++;
    while (!list_empty(&w->watches_due)) {
        struct client_watch *s = CP_CONTAINER_OF(w->watches_due.next, struct client_watch, place);

        if (s->due_run == w->watch_runs) /* noted meanwhile: its turn is in the next pass */
            break;
        run(s, &f);
    }
    for (unsigned n = 0; n < BEHIND_A_PASS && !list_empty(&w->watches_behind); n++)
        run(CP_CONTAINER_OF(w->watches_behind.next, struct client_watch, place), &f);
    flush(&f);
}

void client_watches_second(struct worker *w)
{
    LIST_FOREACH_SAFE (at, tmp, &w->watches_idle) {
        look_at_clock(CP_CONTAINER_OF(at, struct client_watch, place));
    }
    LIST_FOREACH_SAFE (at, tmp, &w->watches_blocked) {
        watch_socket_cut_slow(CP_CONTAINER_OF(at, struct client_watch, place));
    }
}

/* ---- rights, and the end of the server ---- */

static bool is_allowed(const struct client_watch *s)
{
    for (unsigned i = 0; i < s->stream.spec.n_watchers; i++)
        if (!right_holds(&s->stream.spec.rights[i], s->worker->judged))
            return false;
    return true;
}

/* Gives how many it has ended. */
static unsigned judge_all(struct list *watches)
{
    unsigned n = 0;

    LIST_FOREACH_SAFE (at, tmp, watches) {
        struct client_watch *s = CP_CONTAINER_OF(at, struct client_watch, place);

        if (s->stream.head.code == V2_UNAUTHORIZED || is_allowed(s)) /* it is ending already */
            continue;
        watch_stream_revoke(&s->stream, s->sent > 0);
        follow_phase(s);
        client_watch_note(s);
        n++;
    }
    return n;
}

void client_watches_judge(struct worker *w)
{
    if (!api_accounts_changed(w->server->api, w->loop.number, &w->judged))
        return;

    unsigned n = judge_all(&w->watches_idle) + judge_all(&w->watches_due) +
                 judge_all(&w->watches_blocked) + judge_all(&w->watches_behind);

    if (n > 0)
        log_info("watch.revoked", LOG_U("watches", n));
}

void client_watch_drain(struct client_watch *s)
{
    watch_stream_end(&s->stream, s->worker->complete);
    follow_phase(s);
    s->closes = true;
    if (s->fd >= 0)
        watch_socket_end(s);
    else
        client_watch_note(s);
}
