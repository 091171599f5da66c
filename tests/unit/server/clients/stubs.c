/* stubs: what src/server/clients asks of engine, accounts and api where a test has none of them. Here, every
 * right holds, and no time passes. */
#include "api/api.h"

bool right_holds(const struct right *r, const struct accounts *a)
{
    (void)r;
    (void)a;
    return true;
}

void right_fini(struct right *r)
{
    buf_fini(&r->text);
}

uint64_t engine_raft_index(const struct engine *e)
{
    (void)e;
    return 1;
}

uint64_t engine_raft_term(const struct engine *e)
{
    (void)e;
    return 1;
}

int64_t engine_wall_offset_ns(const struct engine *e)
{
    (void)e;
    return 0;
}

int64_t engine_now_ns(const struct engine *e)
{
    (void)e;
    return 1;
}

bool engine_is_loading(const struct engine *e)
{
    (void)e;
    return false;
}

void api_error(struct api_reply *out, enum v2_code code, struct span cause, uint64_t index)
{
    *out = (struct api_reply){.status = 500, .type = API_TYPE_JSON, .cluster_id = true};
    buf_printf(&out->body, "%d %.*s %llu\n", (int)code, (int)cause.len, cause.ptr,
               (unsigned long long)index);
}

void api_continuation_free(struct api_continuation *c)
{
    CP_ASSERT(c == NULL); /* no fake route has one */
}

void api_reply_fini(struct api_reply *r)
{
    buf_fini(&r->location);
    buf_fini(&r->body);
    event_unref(r->event);
    *r = (struct api_reply){0};
}
