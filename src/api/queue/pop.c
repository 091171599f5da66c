/* pop: reads and admits the requests of /v2/pop. */
#include "api/queue/pop.h"
#include "api/common/fence.h"
#include "api/common/form.h"
#include "api/common/unused.h"
#include "base/num.h"
#include "base/proto/queue_names.h"
#include "base/text_cut.h"
#include "data/store/node.h"
#include "data/store/path.h"
#include "data/store/read.h"

#define JOB_CONDITIONS 4 /* at most, in the transaction of a receipt */

#define NO_RECEIPT                                                                                 \
    "this is no receipt. A POST with \"ttl\" takes a job and returns its receipt, which needs "    \
    "quotes in a shell"

/* A missing parameter leaves `*out` as it is. */
static bool read_number(const struct form *f, enum form_name name, uint64_t min, uint64_t max,
                        uint64_t *out)
{
    return !form_has(f, name) || (num_u64(f->value[name], out) && *out >= min && *out <= max);
}

static bool read_flag(const struct form *f, enum form_name name, bool *out)
{
    return !form_has(f, name) || form_flag(f->value[name], out);
}

/* The next functions return what is wrong, or NULL. */
static const char *read_taking(const struct form *f, struct pop_request *p)
{
    p->limit = QUEUE_ATTEMPTS_DEFAULT;
    if (!read_number(f, FORM_TTL, 1, LIMIT_LEASE_TTL_S, &p->ttl_s))
        return "\"ttl\" must be a number of seconds from 1 to 86400";
    if (form_has(f, FORM_TIMEOUT) && !form_timeout(f->value[FORM_TIMEOUT], &p->timeout_s))
        return "\"timeout\" must be a number of seconds";
    if (!read_number(f, FORM_ATTEMPTS, 0, UINT32_MAX, &p->limit))
        return "\"attempts\" must be a number, or 0 for no limit";
    if (!read_flag(f, FORM_RAW, &p->is_raw))
        return "invalid value for \"raw\"";
    p->worker = f->value[FORM_WORKER];
    if (p->worker.len > QUEUE_WORKER_BYTES || queue_state_of(p->worker) != JOB_RUNNING)
        return "\"worker\" must be a name of up to 255 bytes, other than \"" QUEUE_DELAYED "\"";
    if (!read_flag(f, FORM_LOST, &p->has_lost_job) || (p->has_lost_job && p->worker.len == 0))
        return "\"lost\" must be true or false, and needs \"worker\"";
    if (p->ttl_s == 0 && (form_has(f, FORM_ATTEMPTS) || form_has(f, FORM_WORKER)))
        return "\"attempts\" and \"worker\" need \"ttl\", because the job is otherwise removed at "
               "once";
    /* api_refuse_unused lets this name pass. */
    return form_has(f, FORM_WAIT) ? "to wait for a job, give the seconds as \"timeout\"" : NULL;
}

static const char *read_finishing(const struct form *f, struct pop_request *p)
{
    p->verdict = POP_FINISH;
    p->fence = f->value[FORM_FENCE];
    if (!queue_is_job_name(path_name(p->receipt.key)) ||
        !num_u64(f->value[FORM_PREV_INDEX], &p->receipt.job_index) ||
        !num_u64(f->value[FORM_CREATED_INDEX], &p->receipt.claim_index))
        return NO_RECEIPT;
    return api_fence_is_good(p->fence, JOB_CONDITIONS)
               ? NULL
               : "\"fence\" must have lines such as /lock@8";
}

static const char *read_done(const struct form *f, struct pop_request *p)
{
    const char *wrong = read_finishing(f, p);
    return wrong == NULL && form_has(f, FORM_FAILED)
               ? "a DELETE says that the job is done. Send \"failed\" with a PUT"
               : wrong;
}

static const char *read_verdict(const struct form *f, struct pop_request *p)
{
    const char *wrong = read_finishing(f, p);
    bool has_failed = false, keeps_place = false;
    if (wrong != NULL)
        return wrong;
    if (!read_flag(f, FORM_FAILED, &has_failed))
        return "invalid value for \"failed\"";
    if (has_failed + form_has(f, FORM_TTL) + form_has(f, FORM_DELAY) != 1)
        return "give either \"ttl\" to keep the job, ttl=0 to give it back, \"delay\" to retry it "
               "later, or failed=true";
    if (!read_number(f, FORM_TTL, 0, LIMIT_LEASE_TTL_S, &p->ttl_s))
        return "\"ttl\" must be a number of seconds from 0 to 86400";
    if (!read_number(f, FORM_DELAY, 0, QUEUE_DELAY_MAX_S, &p->ttl_s))
        return QUEUE_DELAY_FORM;
    p->reason = f->value[FORM_REASON];
    if (p->reason.len > 0 && form_has(f, FORM_TTL))
        return "\"reason\" needs failed=true or \"delay\"";
    if (!read_flag(f, FORM_KEEP_PLACE, &keeps_place) ||
        (keeps_place && (!form_has(f, FORM_TTL) || p->ttl_s > 0)))
        return "\"keepPlace\" must be true or false, and needs ttl=0";
    p->reason = text_cut(p->reason, QUEUE_REASON_BYTES);
    p->verdict = has_failed                ? POP_FAIL
                 : form_has(f, FORM_DELAY) ? POP_DELAY
                 : p->ttl_s > 0            ? POP_KEEP
                 : keeps_place             ? POP_RELEASE
                                           : POP_GIVE_BACK;
    return NULL;
}

static bool is_job_of(struct span key, struct span queue)
{
    SCOPED(buf) text = {0};
    if (!span_starts(key, SPAN("/")) || queue_kind_of(key) != QUEUE_JOB)
        return false;
    return span_eq(path_parent(key), queue) ||
           span_eq(path_parent(key), queue_key_in(queue, SPAN(QUEUE_FAILED), &text));
}

static const char *read_retry(const struct form *f, struct pop_request *p)
{
    bool retries = false;
    if (!read_flag(f, FORM_RETRY, &retries)) {
        p->retried = f->value[FORM_RETRY];
        return is_job_of(p->retried, p->queue)
                   ? NULL
                   : "send retry=true for all failed jobs, or retry=KEY for one delayed or failed "
                     "job of this queue";
    }
    return retries ? NULL : NO_RECEIPT ". To move the failed jobs of a queue back, send retry=true";
}

static const char *read_counting(const struct form *f, struct pop_request *p)
{
    bool lists = false;
    /* A worker that has forgotten its method must not take the numbers for a job, or for success.
     */
    if (form_has(f, FORM_TTL) || form_has(f, FORM_TIMEOUT) || form_has(f, FORM_RAW) ||
        form_has(f, FORM_WAIT) || form_has(f, FORM_RETRY) || form_has(f, FORM_PREV_INDEX))
        return "a GET only counts the jobs. Take one with a POST, and send a receipt with a DELETE "
               "or a PUT";
    p->state = queue_state_named(f->value[FORM_LIST]);
    if (p->state == JOB_STATES && !read_flag(f, FORM_LIST, &lists))
        return "\"list\" must be true, false, waiting, running, delayed or failed";
    p->shows = p->state != JOB_STATES                          ? POP_JOBS_IN_STATE
               : lists                                         ? POP_ALL_JOBS
               : span_eq(f->value[FORM_METRICS], SPAN("true")) ? POP_METRICS
                                                               : POP_NUMBERS;
    if (!lists && p->shows != POP_JOBS_IN_STATE &&
        (form_has(f, FORM_LIMIT) || form_has(f, FORM_AFTER)))
        return "\"limit\" and \"after\" need list=true";
    p->list_limit = QUEUE_LIST_JOBS_MAX;
    if (!read_number(f, FORM_LIMIT, 1, QUEUE_LIST_JOBS_MAX, &p->list_limit))
        return "\"limit\" must be a number from 1 to 1000";
    p->after = f->value[FORM_AFTER];
    if (span_starts(p->after, SPAN("/")))
        p->after = path_name(p->after);
    return p->after.len == 0 || queue_is_job_name(p->after) ? NULL
                                                            : "\"after\" must be the key of a job";
}

struct kind {
    enum form_use use; /* FOR_NOTHING for a read, which may have any */
    const char *(*read)(const struct form *f, struct pop_request *p);
    void (*handle)(const struct api_call *call, const struct pop_request *p,
                   struct api_result *out);
};

static const struct kind kinds[] = {
    [V2_M_GET] = {FOR_NOTHING, read_counting, pop_count},
    [V2_M_POST] = {FOR_TAKE, read_taking, pop_take},
    [V2_M_PUT] = {FOR_VERDICT, read_verdict, pop_settle},
    [V2_M_DELETE] = {FOR_DONE, read_done, pop_settle},
};
/* A PUT that names a queue, and not a job. */
static const struct kind retrying = {FOR_RETRY, read_retry, pop_retry};

/* Returns true if `out` has a refusal. `p` borrows from `scratch`. */
static bool refuse_fields(const struct api_call *call, const struct kind *kind,
                          struct pop_request *p, struct buf *scratch, struct api_result *out)
{
    SCOPED(buf) cause = {0};
    struct form form;
    if (!form_read(call->rq, call->query, false, &form, scratch, &cause)) {
        api_error(&out->reply, V2_INVALID_FORM, buf_as_span(&cause), 0);
        return true;
    }
    const char *wrong = kind->read(&form, p);
    if (call->rq->if_match.ptr != NULL || call->rq->if_none_match.ptr != NULL)
        wrong = "a request of /v2/pop cannot depend on If-Match or If-None-Match";
    if (wrong != NULL) {
        api_error(&out->reply, V2_INVALID_FIELD, span_of(wrong), 0);
        return true;
    }
    return kind->use != FOR_NOTHING && (api_refuse_unused(call, kind->use, API_BODY_IS_FORM, out) ||
                                        api_refuse_repeated(call, form.repeated, out));
}

struct span pop_value_in_the_way(const struct version *v, struct span queue)
{
    const struct node *n;
    enum v2_code code = read_find(v, queue, &n, &queue.len);
    return code == V2_NOT_DIR || (code == V2_OK && !node_is_dir(n)) ? queue : SPAN("");
}

static void pop_handle(const struct api_call *call, struct api_result *out)
{
    enum v2_method method = call->rq->method;
    struct pop_request p = {.queue = api_key_of(call->path)};
    const struct kind *kind =
        method == V2_M_PUT && !queue_is_job_name(path_name(p.queue)) ? &retrying : &kinds[method];
    if (kind->handle == pop_settle) {
        p.receipt.key = p.queue;
        p.queue.len -= num_min(p.queue.len, path_name(p.receipt.key).len + 1);
    }
    SCOPED(buf) scratch = {0};
    if (job_admit_queue(call, p.queue, method != V2_M_GET, out) &&
        !refuse_fields(call, kind, &p, &scratch, out) && !job_refuse_queue(p.queue, out) &&
        !api_refuse_loading(call, out))
        kind->handle(call, &p, out);
}

const struct api_route queue_routes[] = {
    {"/v2/pop", pop_handle, ACCESS_BY_HANDLER,
     ROUTE_GET | ROUTE_POST | ROUTE_PUT | ROUTE_DELETE | ROUTE_BELOW | ROUTE_NO_CACHE,
     "GET,POST,PUT,DELETE"},
    {0},
};
