#include "api/common/job.h"

#include "api/common/admit.h"
#include "api/common/reply.h"
#include "base/clock.h"
#include "base/mem.h"
#include "base/num.h"
#include "data/store/edit.h"
#include "data/store/job_keys.h"
#include "data/store/node.h"
#include "data/store/path.h"
#include "data/store/read.h"
#include "data/store/tree.h"

/* Of a note and a reason. It is longer than any claim. */
#define NOTE_TTL_S (2 * (uint64_t)QUEUE_DELAY_MAX_S)

/* ---- reading ---- */

static struct span text_beside(const struct node *job, const struct node *n)
{
    return n != NULL && job != NULL && queue_note_counts(n->created, job->modified) ? node_value(n)
                                                                                    : SPAN("");
}

/* A note is "ATTEMPTS/LIMIT DUE WORKER". */
struct job_note job_read_note(const struct node *job, const struct node *note)
{
    struct job_note read = {.worker = text_beside(job, note)};
    if (num_u64(span_cut(&read.worker, '/'), &read.attempts) &&
        num_u64(span_cut(&read.worker, ' '), &read.limit) &&
        num_u64(span_cut(&read.worker, ' '), &read.due_s))
        return read;
    return (struct job_note){.due_s = job != NULL ? job->written_s : 0};
}

uint64_t job_now_s(const struct api_call *call)
{
    struct render_time time = engine_render_time(call->api->engine);
    int64_t wall_ns = (int64_t)((uint64_t)time.now_ns + (uint64_t)time.wall_offset_ns);
    return wall_ns > 0 ? (uint64_t)(wall_ns / NS_PER_S) : 0;
}

uint64_t job_ttl_left_s(const struct api_call *call, const struct node *n)
{
    if (n == NULL || !node_is_timed(n))
        return 0;
    int64_t left_ns = node_expires_ns(n) - engine_now_ns(call->api->engine);
    return left_ns > 0 ? (uint64_t)(left_ns - 1) / NS_PER_S + 1 : 1;
}

struct job job_at(const struct api_call *call, struct span key)
{
    const struct node *queue =
        edit_node_at(version_root(view_version(call->view)), path_parent(key));
    struct span name = path_name(key);
    struct job job = {.key = key,
                      .node = queue != NULL && node_is_dir(queue)
                                  ? tree_find(node_body(queue)->kids, name)
                                  : NULL,
                      .claim = job_keys_find(queue, QUEUE_CLAIM, name),
                      .note = job_keys_find(queue, QUEUE_NOTE, name),
                      .reason = job_keys_find(queue, QUEUE_REASON, name)};
    job.facts = job_read_note(job.node, job.note);
    job.ttl_s = job_ttl_left_s(call, job.node);
    return job;
}

enum queue_state job_state_by(const struct node *claim)
{
    return claim != NULL ? queue_state_of(node_value(claim)) : JOB_WAITING;
}

bool job_is_spent(const struct job *job)
{
    return queue_is_last_attempt(job->facts.attempts, job->facts.limit);
}

struct span job_reason(const struct job *job)
{
    return text_beside(job->node, job->reason);
}

bool job_admit_queue(const struct api_call *call, struct span queue, bool writes,
                     struct api_result *out)
{
    SCOPED(buf) text = {0};
    buf_span(&text, span_trim_end(queue, "/"));
    buf_char(&text, '/');
    struct span inside = buf_as_span(&text);
    return api_admit(call, &(struct grant_ask){GRANT_READ, inside, .recursive = true}, out) &&
           (!writes ||
            api_admit(call, &(struct grant_ask){GRANT_WRITE, inside, .recursive = true}, out));
}

static bool has_room_for_jobs(struct span queue)
{
    SCOPED(buf) job = {0}, text = {0};
    return queue.len < LIMIT_PATH_DEPTH /* and so far from both limits */ ||
           api_is_clean_path(queue_key_with(queue_key_at(queue, 0, &job),
                                            QUEUE_FAILED_PREFIX QUEUE_REASON_PREFIX, &text));
}

bool job_refuse_queue(struct span queue, struct api_result *out)
{
    if (queue.len <= 1) /* as from an empty variable */
        api_error(&out->reply, V2_INVALID_FIELD, SPAN("name a queue, as in /v2/pop/jobs"), 0);
    else if (!has_room_for_jobs(queue))
        api_error(&out->reply, V2_INVALID_FIELD, SPAN("the key of the queue is too long"), 0);
    else
        return false;
    return true;
}

/* ---- planning ---- */

static char *allocate(struct job_txn *t, size_t bytes)
{
    if (bytes <= sizeof t->first_copies - t->first_bytes) {
        t->first_bytes += bytes;
        return t->first_copies + t->first_bytes - bytes;
    }
    t->copies = mem_grow(t->copies, t->n_copies, sizeof *t->copies);
    return t->copies[t->n_copies++] = mem_alloc(bytes);
}

struct span job_txn_copy(struct job_txn *t, struct span text)
{
    char *room = allocate(t, text.len);
    if (text.len > 0)
        memcpy(room, text.ptr, text.len);
    return span_make(room, text.len);
}

static struct span key_with(struct job_txn *t, struct span key, const char *prefix)
{
    return job_txn_copy(t, queue_key_with(key, prefix, &t->scratch));
}

static void require(struct job_txn *t, struct span key, const struct node *n)
{
    CP_ASSERT(t->txn.n_conditions < LIMIT_TXN_CONDITIONS);
    t->txn.condition[t->txn.n_conditions++] =
        n != NULL ? (struct txn_condition){key, TXN_MODIFIED, .modified = n->modified}
                  : (struct txn_condition){key, TXN_EXISTS, .exists = false};
}

void job_txn_require(struct job_txn *t, const struct job *job)
{
    t->job_ttl_s = job->ttl_s;
    require(t, job_txn_copy(t, job->key), job->node);
    require(t, key_with(t, job->key, QUEUE_CLAIM_PREFIX), job->claim);
    require(t, key_with(t, job->key, QUEUE_NOTE_PREFIX), job->note);
}

void job_txn_require_reason(struct job_txn *t, const struct job *job)
{
    require(t, key_with(t, job->key, QUEUE_REASON_PREFIX), job->reason);
}

void job_txn_require_missing(struct job_txn *t, struct span key)
{
    require(t, job_txn_copy(t, key), NULL);
}

void job_txn_add(struct job_txn *t, struct store_op op)
{
    op.path = job_txn_copy(t, op.path);
    txn_list_add(&t->txn.then)->op = op;
}

static void put_beside(struct job_txn *t, struct span key, const char *prefix, struct span value,
                       uint64_t ttl_s, enum op_exist exist)
{
    txn_list_add(&t->txn.then)->op = (struct store_op){OP_PUT,
                                                       exist,
                                                       OP_HAS_TTL,
                                                       .ttl_s = ttl_s,
                                                       .path = key_with(t, key, prefix),
                                                       .value = job_txn_copy(t, value)};
}

void job_txn_claim(struct job_txn *t, struct span key, struct span value, uint64_t ttl_s,
                   enum op_exist exist)
{
    put_beside(t, key, QUEUE_CLAIM_PREFIX, value, ttl_s, exist);
}

static uint64_t note_ttl_s(const struct job_txn *t)
{
    return t->job_ttl_s > 0 ? num_min(t->job_ttl_s + 1, NOTE_TTL_S) : NOTE_TTL_S;
}

void job_txn_note(struct job_txn *t, struct span key, struct job_note note, enum op_exist exist)
{
    SCOPED(buf) text = {0};
    buf_u64(&text, note.attempts);
    buf_char(&text, '/');
    buf_u64(&text, note.limit);
    buf_char(&text, ' ');
    buf_u64(&text, note.due_s);
    buf_char(&text, ' ');
    buf_span(&text, note.worker);
    put_beside(t, key, QUEUE_NOTE_PREFIX, buf_as_span(&text), note_ttl_s(t), exist);
}

void job_txn_reason(struct job_txn *t, struct span key, struct span reason)
{
    if (reason.len > 0)
        put_beside(t, key, QUEUE_REASON_PREFIX, reason, note_ttl_s(t), OP_EXIST_ANY);
}

void job_txn_delete(struct job_txn *t, const struct job *job, const char *prefix,
                    const struct node *node)
{
    if (node != NULL)
        txn_list_add(&t->txn.then)->op =
            (struct store_op){OP_DELETE, .path = key_with(t, job->key, prefix)};
}

void job_txn_remove(struct job_txn *t, const struct job *job)
{
    job_txn_delete(t, job, QUEUE_CLAIM_PREFIX, job->claim);
    job_txn_delete(t, job, QUEUE_NOTE_PREFIX, job->note);
    job_txn_delete(t, job, QUEUE_REASON_PREFIX, job->reason);
    job_txn_delete(t, job, "", job->node);
}

void job_txn_move(struct job_txn *t, const struct job *job, struct span key, uint64_t ttl_s)
{
    uint32_t flags = (job->node->mode != 0 ? op_flags_of_mode(job->node->mode) : 0) |
                     (ttl_s > 0 ? (uint32_t)OP_HAS_TTL : 0);
    job_txn_remove(t, job);
    t->job_ttl_s = ttl_s;
    job_txn_add(t, (struct store_op){OP_PUT, OP_EXIST_ANY, flags, .ttl_s = ttl_s, .path = key,
                                     .value = node_value(job->node)});
}

void job_txn_release(struct job_txn *t, const struct job *job, struct job_note note)
{
    job_txn_delete(t, job, QUEUE_CLAIM_PREFIX, job->claim);
    job_txn_note(t, job->key, note, OP_EXIST_ANY);
}

void job_txn_fail(struct job_txn *t, const struct job *job, struct span reason)
{
    struct span key = key_with(t, job->key, QUEUE_FAILED_PREFIX);
    job_txn_move(t, job, key, 0);
    job_txn_reason(t, key, reason);
}

/* ---- writing ---- */

struct api_write *job_txn_propose(const struct api_call *call, const struct job_txn *t,
                                  api_write_replier *reply, struct api_result *out)
{
    struct api_write *write = api_propose_txn(call, &t->txn, reply, out);
    out->may_repeat = write != NULL;
    return write;
}

/* A reason has no condition, so its deletion fails if it has expired meanwhile. */
bool job_txn_has_lost(const struct api_write *write)
{
    enum v2_code code = write->proposal.code;
    return code == V2_TEST_FAILED || code == V2_KEY_NOT_FOUND;
}

void job_txn_fini(struct job_txn *t)
{
    txn_fini(&t->txn);
    while (t->n_copies > 0)
        mem_free(t->copies[--t->n_copies]);
    mem_free(t->copies);
    t->copies = NULL;
    buf_fini(&t->scratch);
}
