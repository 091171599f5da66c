/* Paths with doubled slashes, "." and "..". Two members begin alike. The first gets each request as
 * it is, and the second with the path that a naive twin of the cleaning has made. Both must then
 * propose, watch and respond alike, so route, key and permission are the same. A path that the twin
 * refuses must come to nothing, and the second member never hears of it.
 *
 * An input is a line with the patterns that a guest may read, and one with those that a guest may
 * write. If both are empty, authentication stays disabled. Each further line is a letter for the
 * method, the target, and optionally a space and the body. */
#include "../unit/api/fake_engine.h"

#include "api/queue/queue_memory.h"
#include "base/clock.h"
#include "base/log.h"
#include "base/proto/url.h"
#include "data/store/read.h"
#include "fuzz.h"
#include "server/proxy/request_head.h"

#include <ctype.h>
#include <inttypes.h>
#include <stdlib.h>

#define REQUESTS_MAX 32
#define HASH         "$2a$04$WUHhXETkX0fnYkrqZU3ta.djRF21twvHcAJ0pdCDDSAww0UQUwMei"

static const struct method {
    enum v2_method method;
    const char *name;
} methods[] = {{V2_M_GET, "GET"},   {V2_M_HEAD, "HEAD"},     {V2_M_PUT, "PUT"},
               {V2_M_POST, "POST"}, {V2_M_DELETE, "DELETE"}, {V2_M_PATCH, "PATCH"}};

static const struct method *method_of(char letter)
{
    static const char letters[] = "GHPODA";
    const char *at = memchr(letters, letter, CP_COUNT(methods));

    return &methods[at != NULL ? (size_t)(at - letters) : (uint8_t)letter % CP_COUNT(methods)];
}

/* ---- the twin, which follows "Slashes in a path" of doc/api.md ---- */

enum verdict { SERVED, BAD_ESCAPE, REFUSED, NOT_SERVED_OUTSIDE_V2 };

static bool decode(struct span path, struct buf *out)
{
    for (size_t i = 0; i < path.len; i++) {
        if (path.ptr[i] != '%') {
            buf_char(out, path.ptr[i]);
            continue;
        }
        if (i + 2 >= path.len || !isxdigit((uint8_t)path.ptr[i + 1]) ||
            !isxdigit((uint8_t)path.ptr[i + 2]))
            return false;
        buf_char(out, (char)strtol((char[]){path.ptr[i + 1], path.ptr[i + 2], 0}, NULL, 16));
        i += 2;
    }
    return true;
}

/* CLEAN gets the decoded path, with one slash for each run of them. */
static enum verdict judge(struct span raw, enum v2_method method, struct buf *clean)
{
    SCOPED(buf) path = {0};
    unsigned runs = 0, extra_before_key = 0, extra_in_key = 0; /* of slashes, as in /v2/pop/KEY */

    if (!decode(raw, &path))
        return BAD_ESCAPE;
    for (size_t i = 0; i < path.len; i++) {
        if (i > 0 && path.ptr[i] == '/' && path.ptr[i - 1] == '/') {
            extra_before_key += runs == 3;
            extra_in_key += runs > 3;
        } else {
            runs += path.ptr[i] == '/';
            buf_char(clean, path.ptr[i]);
        }
    }

    struct span whole = buf_as_span(&path), one = buf_as_span(clean);
    bool has_dots = span_contains(one, SPAN("/./")) || span_contains(one, SPAN("/../")) ||
                    span_ends(one, SPAN("/.")) || span_ends(one, SPAN("/.."));

    if (!has_dots && one.len == whole.len)
        return SERVED;
    if (!span_starts(one, SPAN("/v2/")))
        return NOT_SERVED_OUTSIDE_V2;
    if (has_dots)
        return REFUSED;
    if (method == V2_M_GET || method == V2_M_HEAD)
        return SERVED;
    if (span_ends(whole, SPAN("//")))
        return REFUSED;
    if (span_starts(one, SPAN("/v2/keys/")))
        return SERVED;
    return extra_before_key > 1 || extra_in_key > 0 ? REFUSED : SERVED; /* a key brings one */
}

/* ---- a member ---- */

struct side {
    struct engine engine;
    struct api api;
};

static void change_accounts(struct store *store, struct account_op op)
{
    struct account_result r;

    account_apply(store_accounts(store), &op, &r);
    (void)store_burn(store);
    if (r.after != NULL)
        store_set_accounts(store, r.after);
    store_publish(store);
}

static struct texts texts_of(struct buf *packed, struct span words)
{
    unsigned n = 0;

    for (; words.len > 0; n++)
        texts_pack(packed, span_cut(&words, ' '));
    return (struct texts){.packed = buf_as_span(packed), .n = n};
}

static void side_init(struct side *s, struct span read, struct span write)
{
    static const char *const keys[] = {"/a/b", "/a/c/d", "/e", "/q/00000000000000000004"};
    SCOPED(buf) reads = {0}, writes = {0};

    fake_engine_init(&s->engine);
    s->api = (struct api){.engine = &s->engine, .queues = queue_memory_new()};

    struct store *store = s->engine.store;

    for (size_t i = 0; i < CP_COUNT(keys); i++) {
        const struct store_op op = {.verb = OP_PUT, .path = span_of(keys[i]), .value = SPAN("1")};
        struct store_result r;

        CP_ASSERT(store_apply(store, &op, s->engine.now_ns, &r) == V2_OK);
    }
    store_publish(store);
    if (read.len + write.len == 0)
        return;
    change_accounts(store, (struct account_op){
                               .verb = ACCOUNT_PUT_USER, .name = ACCOUNT_ROOT, .hash = SPAN(HASH)});
    change_accounts(
        store,
        (struct account_op){
            .verb = ACCOUNT_PUT_ROLE,
            .name = ACCOUNT_GUEST,
            .list = {
                [ROLE_READ] = texts_of(&reads, read), [ROLE_WRITE] = texts_of(&writes, write)}});
    change_accounts(store, (struct account_op){.verb = ACCOUNT_ENABLE});
}

static void describe_reply(const struct api_reply *r, struct buf *out)
{
    buf_printf(out, "%d %d %" PRIu64 "\n", r->status, (int)r->type, r->etcd_index);
    buf_span(out, buf_as_span(&r->location));
    buf_span(out, buf_as_span(&r->headers));
    buf_span(out, r->event != NULL ? event_json(r->event) : r->fixed);
    buf_span(out, buf_as_span(&r->body));
}

/* Handles RQ to its end, and adds all that it has come to to OUT. Returns the HTTP status, or 0 for
 * a request that still waits. */
static int handle(struct side *s, const struct api_request *rq, struct buf *out)
{
    struct api_result r;

    api_handle(&s->api, 0, rq, &r);
    buf_printf(out, "%d %d\n", (int)r.outcome, (int)r.counted);
    switch (r.outcome) {
    case API_PROPOSE:
        buf_span(out, blob_span(r.proposal->command));
        fake_engine_apply(&s->engine, r.proposal);
        api_write_reply(&r.proposal, &r.reply);
        break;
    case API_READ:
        buf_span(out, r.read->awaited);
        api_read_forget(&r.read);
        return 0;
    case API_WATCH:
        for (unsigned i = 0; i < r.watch.n_watchers; i++) {
            buf_span(out, r.watch.watchers[i].path);
            buf_span(out, buf_as_span(&r.watch.rights[i].text));
        }
        watch_spec_fini(&r.watch);
        return 0;
    case API_SECRET:
        secret_free(r.secret);
        return 0;
    case API_STREAM:
        while (api_listing_more(r.listing, out, 4096))
            ;
        api_listing_free(r.listing);
        break;
    case API_REPLY:
        break;
    }

    int status = r.reply.status;

    describe_reply(&r.reply, out);
    api_reply_fini(&r.reply);
    return status;
}

/* ---- the comparison ---- */

/* A proxy must take the request for the same kind, or it would repeat a write or cut a watch. */
static void describe_for_proxy(const struct method *m, struct span target, struct buf *out)
{
    const struct httpd_head head = {.method = span_of(m->name), .target = target};
    struct request_head h = {0};

    request_head_copy(&h, &head, &(struct sockaddr){.sa_family = AF_UNIX}, &(struct policy){0});
    buf_printf(out, "%d %d %d %d\n", h.is_read, h.is_renewal, h.is_take, h.is_watch);
    buf_span(out, buf_as_span(&h.path));
    request_head_fini(&h);
}

static void check_comes_to_nothing(struct side *s, const struct api_request *rq, enum verdict v)
{
    struct api_result r;

    api_handle(&s->api, 0, rq, &r);
    CP_ASSERT(r.outcome == API_REPLY);
    if (r.reply.status == 400)
        CP_ASSERT(r.reply.location.len == 0);
    else
        CP_ASSERT(v == NOT_SERVED_OUTSIDE_V2 && (r.reply.status == 301 || r.reply.status == 307));
    if (v == REFUSED)
        CP_ASSERT(span_starts(buf_as_span(&r.reply.body), SPAN("{\"errorCode\":209,")));
    api_reply_fini(&r.reply);
}

static void send_to_both(struct side sides[2], struct span line)
{
    SCOPED(buf) clean = {0}, target = {0}, got = {0}, wanted = {0};
    const struct method *m = method_of(line.ptr[0]);
    struct api_request rq = {.method = m->method, .body = span_from(line, 1)};

    rq.target = span_cut(&rq.body, ' ');
    if (!span_starts(rq.target, SPAN("/")))
        return;
    rq.has_body = rq.body.len > 0;
    rq.content_type = span_starts(rq.body, SPAN("{")) ? SPAN("application/json")
                                                      : SPAN("application/x-www-form-urlencoded");
    rq.begin_ns = clock_mono_ns(&clock_system);

    struct span query = rq.target, path = span_cut(&query, '?');
    enum verdict verdict = judge(path, rq.method, &clean);

    if (verdict != SERVED) {
        check_comes_to_nothing(&sides[0], &rq, verdict);
        return;
    }
    if (!span_starts(buf_as_span(&clean), SPAN("/v2/")))
        return; /* it is clean as it came, and /new would give each member another token */
    url_escape_path(&target, buf_as_span(&clean));
    buf_span(&target, span_from(rq.target, path.len));

    struct api_request twin = rq;

    twin.target = buf_as_span(&target);
    CP_ASSERT(handle(&sides[0], &rq, &got) == handle(&sides[1], &twin, &wanted));
    if (span_eq(buf_as_span(&clean), SPAN("/v2/status")))
        return; /* its body depends on the clock */
    describe_for_proxy(m, rq.target, &got);
    describe_for_proxy(m, twin.target, &wanted);
    CP_ASSERT(span_eq(buf_as_span(&got), buf_as_span(&wanted)));
}

int LLVMFuzzerTestOneInput(const uint8_t *bytes, size_t n)
{
    struct span rest = span_make(bytes, n);
    struct span read = span_cut(&rest, '\n'), write = span_cut(&rest, '\n');
    struct side sides[2];

    log_set_level(LOG_ERROR);
    for (unsigned i = 0; i < 2; i++)
        side_init(&sides[i], read, write);
    for (unsigned i = 0; rest.len > 0 && i < REQUESTS_MAX; i++) {
        struct span line = span_cut(&rest, '\n');

        if (line.len > 0)
            send_to_both(sides, line);
    }
    CP_ASSERT(store_index(sides[0].engine.store) == store_index(sides[1].engine.store));
    for (unsigned i = 0; i < 2; i++) {
        queue_memory_free(sides[i].api.queues);
        fake_engine_fini(&sides[i].engine);
    }
    return 0;
}
