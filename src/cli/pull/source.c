/* A key on the servers: see source.h. */
#include "cli/pull/source.h"

#include "base/clock.h"
#include "base/hash.h"
#include "base/mem.h"
#include "base/proto/v2.h"
#include "cli/common/change_stream.h"

#include <inttypes.h>
#include <poll.h>
#include <stdio.h>
#include <sys/param.h>

/* Plus a random part of the same size, so that a fleet does not come back all at once. */
#define RECONNECT_MS 1000
/* The server sends a line every 15 s. */
#define SILENCE_MAX_MS 25000
#define RETRY_MAX_MS   60000

void source_init(struct source *source, struct session *session, const char *const *keys,
                 size_t count)
{
    CP_ASSERT(count == 1);
    *source = (struct source){.session = session};
    fetch_tree_clean_key(keys[0], &source->key);
}

void source_fini(struct source *source)
{
    buf_fini(&source->key);
    buf_fini(&source->at);
    endpoints_fini(&source->given);
}

int source_explain(struct fail *f, struct err *e)
{
    const char *text = buf_cstr(&f->text);
    const char *index = f->code != 0 ? strrchr(text, '[') : NULL;
    size_t bytes = index != NULL && index > text ? (size_t)(index - text) - 1 : f->text.len;
    struct buf line = {0};

    for (size_t i = 0; i < bytes; i++) {
        if ((unsigned char)text[i] >= ' ')
            buf_char(&line, text[i]);
    }
    err_set(e, ERR_NET, "%s", buf_cstr(&line));
    buf_fini(&line);
    return ERR_NET;
}

/* ---- reading ---- */

static int add_missing(struct endpoints *to, const struct endpoints *from, struct buf *why)
{
    int rc = 0;

    for (size_t i = 0; rc == 0 && i < from->count; i++) {
        size_t at = 0;

        while (at < to->count && strcmp(to->items[at].text, from->items[i].text) != 0)
            at++;
        if (at == to->count)
            rc = endpoints_add(to, span_of(from->items[i].text), why);
    }
    return rc;
}

/* Members can be replaced while pull runs, so it asks again after each lost connection. If that
 * fails, the known endpoints remain, and the read tells what is wrong. The given endpoints stay as
 * the last resort: a DNS name or a proxy outlives the addresses of all members. */
static void find_members(struct source *source)
{
    struct session *s = source->session;
    struct fail f = {0};

    if (source->knows_members || opts_flag(s->global, "no-sync"))
        return;
    s->client.is_patient = false;
    session_start_clock(s);

    int rc =
        source->given.count > 0 ? 0 : add_missing(&source->given, &s->client.endpoints, &f.text);

    if (rc == 0)
        rc = client_sync(&s->client, &f);
    if (rc == 0)
        rc = add_missing(&s->client.endpoints, &source->given, &f.text);
    source->knows_members = rc == 0;
    client_stop_clock(&s->client);
    fail_fini(&f);
}

static enum exit_status take_inputs(struct source *source, const struct fetched_tree *tree,
                                    struct inputs **out, struct err *e)
{
    struct inputs *inputs = inputs_new(1);
    int rc = inputs_set(inputs, 0, buf_as_span(&source->key), tree->nodes, tree->count, e);

    inputs->index = inputs->items[0].index = tree->index;
    source->is_dir = tree->nodes[0].dir;
    if (rc == 0) {
        *out = inputs;
        return EXIT_FINE;
    }
    inputs_free(inputs);
    return rc == ERR_USAGE ? EXIT_ARGUMENTS : EXIT_SERVER;
}

enum exit_status source_read(struct source *source, struct inputs **out, struct err *e)
{
    struct fetched_tree tree = {0};
    struct session *s = source->session;
    struct fail f = {0};

    *out = NULL;
    find_members(source);
    s->client.is_patient = true; /* a whole fleet may be reading */
    if (opts_get(s->global, "total-timeout")->set)
        session_start_clock(s);

    const char *at = source->at.len > 0 ? buf_cstr(&source->at) : NULL;
    int rc = fetch_tree_exact(&s->client, buf_as_span(&source->key), at, &tree, &f);
    enum exit_status status = f.connection ? EXIT_CONNECTION : EXIT_SERVER;

    client_stop_clock(&s->client);
    source->is_missing = f.code == V2_KEY_NOT_FOUND || f.code == V2_NOT_DIR;
    source->is_unreachable = rc == ERR_NET && f.code == 0;
    source->server_index = source->is_missing ? f.index : tree.server_index;
    if (rc == 0)
        status = take_inputs(source, &tree, out, e);
    else
        source_explain(&f, e);
    fetched_tree_fini(&tree);
    fail_fini(&f);
    return status;
}

/* ---- waiting ---- */

static void pause_for(uint64_t pause_ms, uint64_t end_ms)
{
    uint64_t now_ms = clock_mono_ms();

    for (end_ms = MIN(now_ms + pause_ms, end_ms); now_ms < end_ms; now_ms = clock_mono_ms())
        (void)poll(NULL, 0, (int)(end_ms - now_ms));
}

static int open_watch(struct source *source, struct change_stream *stream, struct fail *f)
{
    struct buf dir = {0};
    char since[24] = "now";

    if (source->server_index > 0)
        snprintf(since, sizeof(since), "%" PRIu64, source->server_index);
    buf_printf(&dir, "%s/", buf_cstr(&source->key));

    int rc = change_stream_open(source->session, stream, buf_cstr(&dir), true, since, f);

    if (f->code == V2_UNAUTHORIZED && !source->is_dir) /* the right may be for just this key */
        rc = change_stream_open(source->session, stream, buf_cstr(&source->key), false, since, f);
    buf_fini(&dir);
    return rc;
}

static void wait_for_event(struct source *source, struct change_stream *stream, uint64_t end_ms)
{
    struct change_line line = {.kind = LINE_SYNC};
    struct fail f = {0};

    while (line.kind == LINE_SYNC) {
        uint64_t silent_ms = clock_mono_ms() + SILENCE_MAX_MS;

        stream->deadline_ns = MIN(silent_ms, end_ms) * NS_PER_MS;
        if (change_stream_next(source->session, stream, &line, &f) != 0) {
            source->knows_members = false;
            pause_for(rand_u64() % RECONNECT_MS, end_ms);
            break;
        }
        event_reply_fini(&line.event);
    }
    fail_fini(&f);
}

int source_wait(struct source *source, uint64_t pause_ms, uint64_t end_ms, struct err *e)
{
    struct change_stream stream = {.hidden = true};
    struct fail f = {0};
    int rc;

    pause_for(pause_ms, end_ms);
    do {
        rc = open_watch(source, &stream, &f);
        if (!stream.open)
            pause_for(RECONNECT_MS + rand_u64() % RECONNECT_MS, end_ms);
    } while (rc != 0 && f.code == 0 && source->is_unreachable && clock_mono_ms() < end_ms);

    if (stream.open && source->is_unreachable)
        pause_for(rand_u64() % RECONNECT_MS, end_ms);
    else if (stream.open)
        wait_for_event(source, &stream, end_ms);
    else if (rc != 0)
        rc = f.connection ? 0 : source_explain(&f, e); /* the next read tells of an outage */
    else
        rc = err_set(e, ERR_NET, "the server has no /v2/watch");
    change_stream_close(source->session, &stream);
    fail_fini(&f);
    if (rc != 0 && source->server_index == 0) /* the read failed, too: nothing can end the wait */
        pause_for(RETRY_MAX_MS, end_ms);
    return rc;
}
