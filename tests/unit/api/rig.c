#include "rig.h"

#include "api/queue/queue_memory.h"

struct engine engine;
struct api api;

void api_setup(void)
{
    fake_engine_init(&engine);
    api = (struct api){.engine = &engine, .queues = queue_memory_new()};
}

void api_teardown(void)
{
    queue_memory_free(api.queues);
    fake_engine_fini(&engine);
}

struct api_reply reply_to(const struct api_request *rq)
{
    struct api_result out;
    api_handle(&api, 3, rq, &out);
    if (out.outcome == API_PROPOSE) {
        fake_engine_apply(&engine, out.proposal);
        api_write_reply(&out.proposal, &out.reply);
    } else {
        ck_assert_int_eq(out.outcome, API_REPLY);
    }
    return out.reply;
}

struct span body_of(const struct api_reply *r)
{
    if (r->shared != NULL)
        return blob_span(r->shared);
    if (r->event != NULL)
        return event_json(r->event);
    return r->fixed.ptr != NULL ? r->fixed : buf_as_span(&r->body);
}

void same_text(const char *what, struct span bytes, const char *text)
{
    ck_assert_msg(span_eq(bytes, span_of(text)), "%s: got \"%.*s\", expected \"%s\"", what,
                  (int)bytes.len, bytes.len > 0 ? bytes.ptr : "", text);
}
