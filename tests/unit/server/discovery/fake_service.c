#include "fake_service.h"

#include "base/proto/url.h"

#include <inttypes.h>
#include <stdio.h>

void fake_service_add(struct fake_service *f, const char *id, const char *value)
{
    ck_assert_uint_lt(f->n, FAKE_ENTRIES);
    snprintf(f->all[f->n].id, sizeof(f->all[0].id), "%s", id);
    snprintf(f->all[f->n].value, sizeof(f->all[0].value), "%s", value);
    f->all[f->n++].created = ++f->index;
}

void fake_service_remove(struct fake_service *f, const char *id)
{
    unsigned n = 0;
    for (unsigned i = 0; i < f->n; i++)
        if (strcmp(f->all[i].id, id) != 0)
            f->all[n++] = f->all[i];
    ck_assert_uint_eq(n + 1, f->n);
    f->n = n;
    f->index++;
}

static void answer_size(const struct fake_service *f, struct discovery_reply *out)
{
    out->status = f->size != NULL ? 200 : 404;
    buf_printf(&out->body,
               "{\"action\":\"get\",\"node\":{\"key\":\"/t/_config/size\",\"value\":\"%s\"}}",
               f->size);
}

/* The newest first: the order says nothing. */
static void answer_members(const struct fake_service *f, struct discovery_reply *out)
{
    out->status = 200;
    buf_lit(&out->body, "{\"action\":\"get\",\"node\":{\"key\":\"/t\",\"dir\":true,\"nodes\":["
                        "{\"key\":\"/t/_config\",\"dir\":true,\"createdIndex\":1}");
    for (unsigned i = f->n; i-- > 0;)
        buf_printf(&out->body,
                   ",{\"key\":\"/t/%s\",\"value\":\"%s\",\"createdIndex\": %" PRIu64 " }",
                   f->all[i].id, f->all[i].value, f->all[i].created);
    buf_lit(&out->body, "]}}");
}

static void answer_put(struct fake_service *f, const struct discovery_request *rq,
                       struct discovery_reply *out)
{
    struct buf value = {0};
    struct span bad;
    char id[32];
    ck_assert_int_eq(sscanf(rq->path, "/%31[0-9a-f]?prevExist=false", id), 1);
    ck_assert(span_starts(rq->form, SPAN("value=")));
    ck_assert(url_unescape(&value, span_from(rq->form, strlen("value=")), URL_QUERY, &bad));
    f->puts++;
    out->status = 201;
    for (unsigned i = 0; i < f->n; i++)
        if (strcmp(f->all[i].id, id) == 0)
            out->status = 412;
    if (out->status == 201)
        fake_service_add(f, id, buf_cstr(&value));
    buf_fini(&value);
}

static int ask(void *ctx, const struct discovery_request *rq, struct discovery_reply *out,
               struct err *e)
{
    struct fake_service *f = ctx;
    bool waits = strstr(rq->path, "wait=true") != NULL;
    *out = (struct discovery_reply){.sent = true};
    if (f->unwell > 0) {
        f->unwell--;
        out->sent = out->status != 0;
        out->status = f->status;
        return f->status != 0 ? 0 : err_set(e, ERR_NET, "nobody there");
    }
    if (waits) {
        f->waits++;
        out->status = 200;
        if (f->on_wait != NULL) {
            f->on_wait(f);
            buf_lit(&out->body, "{\"action\":\"delete\"}");
        }
    } else if (rq->form.len > 0) {
        answer_put(f, rq, out);
    } else if (strstr(rq->path, "size") != NULL) {
        answer_size(f, out);
    } else {
        answer_members(f, out);
    }
    out->index = f->index;
    if (!f->lose_answer || rq->form.len == 0)
        return 0;
    f->lose_answer = false;
    buf_fini(&out->body);
    out->status = 0;
    return err_set(e, ERR_NET, "the answer is lost");
}

static void sleep_s(void *ctx, unsigned seconds)
{
    struct fake_service *f = ctx;
    ck_assert_uint_lt(f->n_pauses, FAKE_PAUSES);
    f->pauses[f->n_pauses++] = seconds;
}

static void tell(void *ctx, const char *status)
{
    struct fake_service *f = ctx;
    ck_assert(status[0] != '\0');
    f->told++;
}

void fake_service_init(struct fake_service *f, const char *size)
{
    *f = (struct fake_service){.calls = {.ask = ask, .sleep_s = sleep_s, .tell = tell, .ctx = f},
                               .size = size,
                               .index = 4};
}
