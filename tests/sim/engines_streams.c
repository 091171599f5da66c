/* Streams of /v2/watch: clients that keep a copy by the table in doc/api.md. At each sync line the
 * copy must be what was committed up to its index, though the clients are slow, leave at any line
 * and go on at another member. What server/clients/client_watch.c does for a stream is done here, too. */
#include "engines.h"

#include "api/watch/shared_pin.h"
#include "api/watch/watch_lines.h"
#include "api/watch/watch_stream.h"

#include <string.h>

enum { READER = 1 };

struct copy {
    struct watch_stream stream;
    unsigned n, member;
    bool open, held, opened, leaving; /* held: the engine has it */
    bool in_state;
    uint64_t index;       /* remembered for the next stream */
    uint64_t value[KEYS]; /* 0: absent */
};

static struct copy copies[STREAMS];
static struct shared_pins pins = {.lock = PTHREAD_MUTEX_INITIALIZER};

/* ---- the copy ---- */

static struct span behind(struct span text, const char *word)
{
    const char *at = memmem(text.ptr, text.len, word, strlen(word));
    return at != NULL ? span_from(text, (size_t)(at - text.ptr) + strlen(word)) : SPAN("");
}

static struct span upto(struct span text, char end)
{
    const char *at = memchr(text.ptr, end, text.len);
    return at != NULL ? span_make(text.ptr, (size_t)(at - text.ptr)) : text;
}

static uint64_t number_of(struct span line, const char *word)
{
    uint64_t n = 0;
    struct span digits = behind(line, word);
    for (size_t i = 0; i < digits.len && digits.ptr[i] >= '0' && digits.ptr[i] <= '9'; i++)
        n = n * 10 + (unsigned)(digits.ptr[i] - '0');
    return n;
}

static uint64_t value_in(struct span line)
{
    struct span action = upto(behind(line, "{\"action\":\""), '"');
    if (span_eq(action, SPAN("delete")) || span_eq(action, SPAN("compareAndDelete")) ||
        span_eq(action, SPAN("expire")))
        return 0;
    return sim_hash(1, upto(behind(line, "\"value\":\""), '"')) | 1;
}

/* What was committed of KEY up to INDEX. */
static uint64_t value_at(unsigned key, uint64_t index)
{
    for (uint64_t i = index; i > 0; i--)
        if (sim->told[i].event != NULL && sim->told[i].key == key && !sim->told[i].event->refresh)
            return value_in(event_json(sim->told[i].event));
    return 0;
}

static void check(const struct copy *c)
{
    for (unsigned key = 0; key < KEYS; key++)
        if (c->value[key] != value_at(key, c->index))
            sim_fail("COPY stream %u at m%u: key %u differs at sync %lu", c->n, c->member, key,
                     c->index);
    sim->total.synced++;
}

static void take(struct copy *c, struct span line)
{
    struct span action = upto(behind(line, "{\"action\":\""), '"');
    uint64_t index = number_of(line, "\"modifiedIndex\":");
    if (span_eq(action, SPAN("reset"))) {
        memset(c->value, 0, sizeof(c->value));
        c->index = 0;
        c->in_state = true;
        return;
    }
    if (span_eq(action, SPAN("sync"))) {
        index = number_of(line, "\"index\":");
        if (index < c->index)
            sim_fail("COPY-BACK stream %u: sync %lu after %lu", c->n, index, c->index);
        c->index = index;
        c->in_state = false;
        check(c);
        return;
    }
    if (action.len == 0) /* an error */
        return;
    if (span_eq(action, SPAN("get")) != c->in_state || (!c->in_state && index <= c->index))
        sim_fail("COPY-ORDER stream %u at m%u: event %lu after %lu", c->n, c->member, index,
                 c->index);
    unsigned key = truth_key(upto(behind(line, "\"key\":\""), '"'));
    if (key < KEYS)
        c->value[key] = value_in(line);
    if (!c->in_state)
        c->index = index;
}

/* ---- the engine ---- */

static struct copy *copy_of(struct watch *w)
{
    return CP_CONTAINER_OF(w, struct copy, stream.watch);
}

static void on_wake(struct subscription *s)
{
    struct copy *c = CP_CONTAINER_OF(s, struct copy, stream.watch.subscription);
    if (sim->inside->muted)
        return;
    (void)watch_stream_woken(&c->stream);
    /* Some fall back often, others seldom. */
    if (c->stream.phase == WATCH_LIVE && s->readable - s->read >= 4U << 2 * c->n)
        watch_stream_fall_back(&c->stream);
}

static void on_opened(struct watch *w)
{
    struct copy *c = copy_of(w);
    c->opened = true;
    c->held = w->code == V2_OK;
    if (!sim->inside->muted)
        watch_stream_opened(&c->stream);
}

static void on_ended(struct watch *w)
{
    if (copy_of(w)->open && !sim->inside->muted)
        watch_stream_ended(&copy_of(w)->stream);
}

static void on_closed(struct watch *w)
{
    copy_of(w)->held = false;
}

static void leave_engine(struct copy *c, struct sim_member *m)
{
    if (!c->held || !c->opened || c->leaving)
        return;
    c->leaving = true;
    engine_unwatch(m->engine, &c->stream.watch);
    member_post(m);
}

static void ask_engine(struct copy *c, struct sim_member *m)
{
    c->stream.watch.subscription.after = c->stream.at;
    c->opened = c->leaving = false;
    c->held = !c->held && engine_watch(m->engine, &c->stream.watch);
    if (c->held)
        member_post(m);
    else
        watch_stream_not_asked(&c->stream);
}

/* ---- the client ---- */

static void begin(struct copy *c, struct sim_member *m)
{
    struct watch_spec spec = {.stream = true, .follows = true, .after = c->index};
    if (c->index > m->read_index) /* it is behind, and would have to ask for a read index */
        return;
    spec.state = c->index == 0;
    watch_spec_fini(&c->stream.spec); /* of the one before */
    c->stream = (struct watch_stream){0};
    watch_spec_add(&spec, SPAN("/k"), true);
    watch_stream_init(&c->stream, &spec, m->engine, &pins, READER);
    c->stream.watch.subscription.wake = on_wake;
    c->stream.watch.opened = on_opened;
    c->stream.watch.ended = on_ended;
    c->stream.watch.closed = on_closed;
    c->member = m->n;
    c->open = true;
}

static void cut(struct copy *c)
{
    watch_stream_stop(&c->stream);
    c->open = false;
    if (c->in_state) /* since=0 again */
        c->index = 0;
}

/* False: nothing to read, or the end. */
static bool read_line(struct copy *c, struct sim_member *m)
{
    struct watch_stream *s = &c->stream;
    if (s->queue.n == 0) {
        switch (watch_stream_next(s, sim->now / SECOND)) {
        case WATCH_HAS_LINES:
        case WATCH_HAS_WORK:
            return true;
        case WATCH_ASKS:
            if (c->held)
                watch_stream_not_asked(s); /* the engine has yet to give it back */
            else
                ask_engine(c, m);
            return false;
        case WATCH_WAITS:
            if (s->phase != WATCH_LIVE || s->synced >= m->read_index)
                return false;
            watch_stream_sync(s, m->read_index);
        }
    }
    struct event *line = watch_stream_take(s);
    bool ends = watch_line_is_end(line);
    for (struct span rest = event_json(line); rest.len > 0;) {
        struct span one = upto(rest, '\n');
        take(c, one);
        rest = span_from(rest, one.len < rest.len ? one.len + 1 : one.len);
    }
    event_unref(line);
    if (ends)
        cut(c);
    return !ends;
}

void stream_turn(unsigned n)
{
    struct copy *c = &copies[n];
    struct sim_member *m = c->open || c->held ? &sim->member[c->member] : member_any();
    c->n = n;
    if (!c->open && !c->held && m != NULL)
        begin(c, m);
    for (uint64_t lines = sim_below(40); c->open && lines > 0 && read_line(c, m); lines--)
        continue;
    if (c->open && sim_chance(50))
        cut(c);
    if (c->held && (!c->open || (c->stream.phase != WATCH_ASKED && c->stream.phase != WATCH_LIVE)))
        leave_engine(c, m);
    if (!c->open && !c->held)
        watch_spec_fini(&c->stream.spec);
    sim_push(
        (struct item){.at = sim->now + (1 + sim_below(200)) * MS, .what = HAPPEN_STREAM, .who = n});
}

/* The engine is gone. */
static void drop(struct copy *c)
{
    if (c->open)
        cut(c);
    if (c->held)
        subscription_release(&c->stream.watch.subscription);
    c->held = false;
    watch_spec_fini(&c->stream.spec);
}

void streams_member_gone(unsigned member)
{
    for (unsigned i = 0; i < STREAMS; i++)
        if (copies[i].member == member)
            drop(&copies[i]);
}

void streams_release(void)
{
    for (unsigned i = 0; i < STREAMS; i++)
        drop(&copies[i]);
    memset(copies, 0, sizeof(copies));
}
