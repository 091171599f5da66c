/* keys: /v2/keys. A read answers at once, a write becomes a command, a watch its path. */
#include "api/keys/keys_read.h"
#include "api/route.h"

#include "base/mem.h"
#include "base/proto/limits.h"
#include "data/codec/command.h"
#include "data/store/read.h"

#define TEXT_OF(x) #x
#define TEXT(x)    TEXT_OF(x)

static void propose(const struct keys_request *k, struct api_result *out)
{
    struct command c = {.kind = COMMAND_STORE, .op = k->op};
    struct proposal *p = api_propose(out, &c);
    if (p != NULL && (k->op.verb == OP_PUT || k->op.verb == OP_INCR))
        p->shape = k->tagged ? SHAPE_ETAG : 0;
    if (p != NULL && k->raw)
        p->shape |= k->op.verb == OP_INCR ? SHAPE_SUM : SHAPE_NO_BODY;
    out->no_value = (k->op.flags & OP_NO_VALUE) != 0;
}

static bool admit_watch(const struct api_call *call, const struct keys_request *k,
                        const struct grant_ask *ask, struct api_result *out)
{
    watch_spec_add(&out->watch, k->path, k->recursive);
    bool admitted = api_admit_watch(call, ask, out->watch.rights, out);
    if (!admitted)
        watch_spec_fini(&out->watch);
    return admitted;
}

static void watch(const struct keys_request *k, struct api_result *out)
{
    out->watch.after = k->wait_index > 0 ? k->wait_index - 1 : WATCH_FROM_NOW;
    out->watch.stream = k->stream;
    out->watch.has_timeout = k->has_timeout;
    out->watch.timeout_s = (uint32_t)k->timeout_s;
    out->outcome = API_WATCH;
}

static bool too_deep(struct span path)
{
    size_t names = 0;
    for (size_t i = 0; i + 1 < path.len; i++)
        names += path.ptr[i] == '/';
    return path.len > LIMIT_PATH_BYTES || names > LIMIT_PATH_DEPTH;
}

bool keys_refuse_too_deep(const struct api_call *call, struct api_result *out)
{
    bool refused = too_deep(call->path);
    if (refused)
        api_fixed(&out->reply, 414, API_TYPE_TEXT_NOSNIFF,
                  SPAN("Request URI Too Long: a key may have " TEXT(
                      LIMIT_PATH_BYTES) " bytes and " TEXT(LIMIT_PATH_DEPTH) " names\n"));
    return refused;
}

static enum api_counted counted_as(enum v2_method method, bool quorum)
{
    static const enum api_counted as[] = {
        [V2_M_GET] = COUNTED_GET,   [V2_M_HEAD] = COUNTED_HEAD,     [V2_M_PUT] = COUNTED_PUT,
        [V2_M_POST] = COUNTED_POST, [V2_M_DELETE] = COUNTED_DELETE, [V2_M_PATCH] = COUNTED_PATCH,
    };
    CP_ASSERT(method < CP_COUNT(as));
    return method == V2_M_GET && quorum ? COUNTED_QGET : as[method];
}

/* quirk: a HEAD with quorum=true is answered by any state. */
static bool needs_quorum(const struct api_call *call, const struct keys_request *k)
{
    bool asked = k->quorum && call->rq->method == V2_M_GET;
    return (asked || (call->api->quorum_reads && !k->has_min_index)) &&
           !engine_decides_alone(call->api->engine);
}

/* Whether the read has to wait for the engine; OUT then says for what. */
static bool waits(const struct api_call *call, const struct keys_request *k, struct api_result *out)
{
    if (call->rq->confirmed)
        return false;
    bool quorum = needs_quorum(call, k);
    if (!quorum && k->min_index <= version_index(view_version(call->view)))
        return false;
    out->read = mem_zalloc(sizeof *out->read);
    out->read->any_state = !quorum;
    out->read->min_index = k->min_index;
    out->read->has_timeout = k->has_timeout;
    out->read->timeout_s = (uint32_t)k->timeout_s;
    out->outcome = API_READ;
    return true;
}

void api_read_reply(struct api *a, unsigned slot, const struct api_request *rq,
                    struct quorum_read **r, struct api_result *out)
{
    struct quorum_read *done = *r; /* R may be in OUT */
    *r = NULL;
    struct api_request confirmed = *rq;
    confirmed.confirmed = true;
    confirmed.taken = done->reader;
    *out = (struct api_result){.outcome = API_REPLY};
    if (done->code == V2_OK)
        api_handle(a, slot, &confirmed, out);
    else
        api_error(&out->reply, done->code, buf_as_span(&done->cause), 0);
    api_read_forget(&done);
}

void api_read_forget(struct quorum_read **r)
{
    struct quorum_read *done = *r;
    *r = NULL;
    struct api_taken *taken = done->reader;
    if (taken != NULL)
        taken->free(taken);
    buf_fini(&done->cause);
    mem_free(done);
}

/* What the request names is what is asked for, not what it comes to: /a/ is not /a. */
static bool admit(const struct api_call *call, const struct keys_request *k, struct api_result *out)
{
    struct grant_ask ask = {.need = k->kind == KEYS_WRITE ? GRANT_WRITE : GRANT_READ,
                            .key = call->path,
                            .recursive = k->recursive || k->scope.depth > 1 || k->scope.hidden};
    return k->kind == KEYS_WATCH ? admit_watch(call, k, &ask, out) : api_admit(call, &ask, out);
}

void keys_handle(const struct api_call *call, struct api_result *out)
{
    struct keys_request k;
    bool parsed = keys_parse(call->rq, call->path, call->query, &k) == V2_OK;
    bool allowed = call->rq->method != V2_M_PATCH || k.increments;
    if (!allowed)
        api_not_allowed(&out->reply, KEYS_ALLOW);
    if (!allowed || keys_refuse_too_deep(call, out)) {
        keys_request_fini(&k);
        return;
    }
    bool admitted = parsed && admit(call, &k, out);
    if (admitted)
        out->counted = counted_as(call->rq->method, k.quorum);
    if (!parsed)
        api_error(&out->reply, k.code, buf_as_span(&k.cause), 0);
    else if (!admitted)
        ; /* OUT says what there is to do */
    else if (k.kind == KEYS_WRITE)
        propose(&k, out);
    else if (k.kind == KEYS_WATCH)
        watch(&k, out);
    else if (!waits(call, &k, out))
        keys_read(call, &k, out);
    keys_request_fini(&k);
}
