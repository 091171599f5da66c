/* metrics: /metrics in the text form of Prometheus: what the engine, the log and the tree tell,
 * under etcd's names where the meaning is the same, else as copse_*. */
#include "api/status/metrics.h"

#include "api/common/admit.h"
#include "api/status/diagnosis.h"
#include "base/proto/compat.h"
#include "base/metric.h"
#include "storage/disk/wal.h"

static void server(struct buf *b, struct engine *e, const struct engine_figures *f)
{
    metric_gauge(b, "etcd_server_has_leader", "1 if this member has a leader.",
                 engine_has_leader(e));
    metric_gauge(b, "etcd_server_is_leader", "1 if this member is the leader.",
                 f->now[FIGURE_IS_LEADER]);
    metric_counter(b, "etcd_server_leader_changes_seen_total", "The number of leader changes seen.",
                   f->now[FIGURE_LEADER_CHANGES]);
    metric_counter(b, "etcd_server_proposals_committed_total",
                   "The index of the last entry of the log that is committed.",
                   f->now[FIGURE_COMMITTED]);
    metric_counter(b, "etcd_server_proposals_applied_total",
                   "The index of the last entry of the log that is applied.",
                   f->now[FIGURE_APPLIED]);
    metric_gauge(b, "etcd_server_proposals_pending", "Writes that wait for their result.",
                 f->now[FIGURE_PENDING]);
    metric_counter(b, "etcd_server_proposals_failed_total", "Writes that were given up.",
                   f->now[FIGURE_FAILED]);
    metric_gauge(b, "copse_engine_queue_messages",
                 "Requests and messages that wait to be processed.", f->queue);
    metric_gauge(b, "copse_cluster_voters", "Members whose votes count for the quorum.",
                 f->now[FIGURE_VOTERS]);
    metric_gauge(b, "copse_cluster_standbys", "Members that catch up before they get a vote.",
                 f->now[FIGURE_STANDBYS]);
    metric_counter(b, "copse_raft_term_total",
                   "The current Raft term, which grows with each election.", engine_raft_term(e));

    char label[METRIC_LABEL_BYTES];
    metric_head(b, "etcd_server_id", "gauge", "Server or member ID in hexadecimal format.");
    metric_u64(b, "etcd_server_id", metric_label_id(label, "server_id", engine_member_id(e)), 1);
    metric_head(b, "etcd_server_version", "gauge",
                "The version of etcd that clients see for this server.");
    metric_u64(b, "etcd_server_version", "server_version=\"" COMPAT_SERVER "\"", 1);
    metric_head(b, "etcd_cluster_version", "gauge",
                "The version of etcd that clients see for the cluster.");
    metric_u64(b, "etcd_cluster_version", "cluster_version=\"3.4\"", 1);
}

/* Only the leader has any. */
static void followers(struct buf *b, struct engine *e)
{
    struct follower_status f[LIMIT_MEMBERS];
    unsigned n = engine_followers(e, f);
    char label[METRIC_LABEL_BYTES];
    if (n == 0)
        return;
    metric_head(b, "copse_follower_match_index", "gauge",
                "On the leader: the last log entry that the follower is known to have.");
    for (unsigned i = 0; i < n; i++)
        metric_u64(b, "copse_follower_match_index", metric_label_id(label, "follower", f[i].id),
                   f[i].match);
    metric_head(b, "copse_follower_append_seconds", "gauge",
                "On the leader: how long the follower took to confirm the last entries.");
    for (unsigned i = 0; i < n; i++)
        metric_seconds(b, "copse_follower_append_seconds",
                       metric_label_id(label, "follower", f[i].id), f[i].now_ns);
    metric_head(b, "copse_follower_append_failures_total", "counter",
                "On the leader: messages with entries that could not be sent to the follower.");
    for (unsigned i = 0; i < n; i++)
        metric_u64(b, "copse_follower_append_failures_total",
                   metric_label_id(label, "follower", f[i].id), f[i].fail);
}

static void disk(struct buf *b, const struct engine_figures *f)
{
    metric_head(b, "etcd_disk_wal_fsync_duration_seconds", "histogram",
                "The time of each sync of the write-ahead log. It should stay below 0.02.");
    metric_histogram(b, "etcd_disk_wal_fsync_duration_seconds", NULL, &f->log->sync);
    metric_counter(b, "etcd_disk_wal_write_bytes_total", "Total number of bytes written in WAL.",
                   metric_get(&f->log->written_bytes));
    metric_gauge(b, "copse_disk_full", "1 while the write-ahead log has no room to grow.",
                 f->log_full);
    metric_head(b, "etcd_debugging_snap_save_total_duration_seconds", "histogram",
                "The time to write a snapshot.");
    metric_histogram(b, "etcd_debugging_snap_save_total_duration_seconds", NULL, f->snapshot);
    metric_counter(b, "copse_snapshot_failures_total", "Snapshots that could not be written.",
                   f->now[FIGURE_SNAPSHOT_FAILED]);
    metric_counter(b, "copse_snapshot_index_total",
                   "The index of the last entry of the log that the newest snapshot holds.",
                   f->now[FIGURE_SNAPSHOT_INDEX]);
    metric_gauge(b, "copse_snapshot_size_bytes", "The size of the newest snapshot.",
                 f->now[FIGURE_SNAPSHOT_BYTES]);
    metric_gauge(b, "copse_snapshot_running", "1 if a snapshot is being written.",
                 f->now[FIGURE_SNAPSHOT_RUNNING]);
}

static void memory(struct buf *b, const struct engine_figures *f,
                   const struct memory_budget *budget)
{
    metric_gauge(b, "copse_memory_limit_bytes",
                 "The memory that this member stays within: --max-memory.", f->memory_limit_bytes);
    metric_gauge(b, "copse_data_bytes", "The memory that the data takes.",
                 f->now[FIGURE_DATA_BYTES]);
    metric_gauge(b, "copse_data_limit_bytes", "Writes that grow the data beyond this are refused.",
                 f->data_limit_bytes);
    metric_counter(b, "copse_memory_refused_writes_total",
                   "Writes that this member refused with HTTP 507 for lack of memory.",
                   budget != NULL ? atomic_load(&budget->refused_writes) : 0);
    metric_gauge(b, "copse_send_queues_bytes",
                 "The bytes of long responses and watches that wait in the kernel for clients. "
                 "Those of a connection that the server has closed count for up to 12 minutes.",
                 budget != NULL ? atomic_load(&budget->queued_bytes) : 0);
    metric_gauge(b, "copse_writes_slowed", "1 if writes wait for a snapshot or for slow readers.",
                 f->now[FIGURE_SLOWED]);
}

static void writes(struct buf *b, struct engine *e, bool failed)
{
    static const struct {
        const char *labels;
        enum engine_counter ok; /* the next one counts what failed */
    } actions[] = {{"action=\"compareAndDelete\"", COUNT_CAD_OK},
                   {"action=\"compareAndSwap\"", COUNT_CAS_OK},
                   {"action=\"create\"", COUNT_CREATE_OK},
                   {"action=\"delete\"", COUNT_DELETE_OK},
                   {"action=\"set\"", COUNT_SET_OK},
                   {"action=\"update\"", COUNT_UPDATE_OK}};
    const char *name =
        failed ? "etcd_debugging_store_writes_failed_total" : "etcd_debugging_store_writes_total";
    metric_head(b, name, "counter",
                failed ? "Writes that failed, for example on a condition."
                       : "Writes that succeeded.");
    for (size_t i = 0; i < CP_COUNT(actions); i++)
        metric_u64(b, name, actions[i].labels, engine_count(e, actions[i].ok + failed));
}

static void store(struct buf *b, struct engine *e, const struct engine_figures *f)
{
    uint64_t found, missing;
    engine_count_gets(e, &found, &missing);
    metric_head(b, "etcd_debugging_store_reads_total", "counter",
                "Reads at this member that succeeded.");
    metric_u64(b, "etcd_debugging_store_reads_total", "action=\"get\"", found);
    metric_head(b, "etcd_debugging_store_reads_failed_total", "counter",
                "Reads at this member that failed.");
    metric_u64(b, "etcd_debugging_store_reads_failed_total", "action=\"get\"", missing);
    writes(b, e, false);
    writes(b, e, true);
    metric_counter(b, "etcd_debugging_store_expires_total", "Total number of expired keys.",
                   engine_count(e, COUNT_EXPIRE));
    metric_counter(b, "etcd_debugging_store_watch_requests_total", "Watches that were started.",
                   f->now[FIGURE_WATCH_REQUESTS]);
    metric_gauge(b, "etcd_debugging_store_watchers", "Watches that wait for events now.",
                 engine_count(e, COUNT_WATCHERS));
    metric_head(b, "copse_history_age_seconds", "gauge",
                "The age of the oldest event that is kept for watches (--history-events). A "
                "watcher that is away for longer must read its keys again.");
    metric_seconds(b, "copse_history_age_seconds", NULL, f->now[FIGURE_HISTORY_MS] * 1000000);
    metric_head(b, "copse_store_nodes", "gauge", "Keys and directories in the tree.");
    metric_u64(b, "copse_store_nodes", "kind=\"dir\"", f->now[FIGURE_DIRS]);
    metric_u64(b, "copse_store_nodes", "kind=\"key\"", f->now[FIGURE_FILES]);
    metric_gauge(b, "copse_store_value_bytes", "Bytes of all values and names in the tree.",
                 f->now[FIGURE_VALUE_BYTES]);
    metric_gauge(b, "copse_store_memory_bytes",
                 "The memory of the tree, including old versions that readers still use.",
                 f->now[FIGURE_MEMORY_BYTES]);
    metric_gauge(b, "copse_store_unreclaimed_items",
                 "Pieces of old versions of the tree that wait to be freed.",
                 f->now[FIGURE_DEAD_ITEMS]);
    metric_head(b, "copse_store_oldest_pin_seconds", "gauge",
                "For how long the oldest reader has kept an old version of the tree in memory.");
    metric_seconds(b, "copse_store_oldest_pin_seconds", NULL, f->oldest_pin_ms * 1000000);
}

static void leases(struct buf *b, const struct engine *e, const struct engine_figures *f)
{
    const char *name = "copse_lease_operations_total";
    metric_gauge(b, "copse_leases",
                 "Current leases, which delete their keys unless a client renews them.",
                 f->now[FIGURE_LEASES]);
    metric_head(b, name, "counter",
                "Leases that were created, renewed or deleted, or have expired.");
    metric_u64(b, name, "action=\"create\"", engine_count(e, COUNT_LEASE_CREATED));
    metric_u64(b, name, "action=\"renew\"", engine_count(e, COUNT_LEASE_RENEWED));
    metric_u64(b, name, "action=\"delete\"", engine_count(e, COUNT_LEASE_ENDED));
    metric_u64(b, name, "action=\"expire\"", engine_count(e, COUNT_LEASE_EXPIRED));

    name = "copse_transactions_total";
    metric_head(b, name, "counter",
                "Transactions that ran their list 'then', ran their list 'else', or were refused.");
    metric_u64(b, name, "outcome=\"then\"", engine_count(e, COUNT_TXN_THEN));
    metric_u64(b, name, "outcome=\"else\"", engine_count(e, COUNT_TXN_ELSE));
    metric_u64(b, name, "outcome=\"refused\"", engine_count(e, COUNT_TXN_REFUSED));
}

static void passwords(struct buf *b, struct guard *g)
{
    struct guard_stats s;
    guard_stats(g, &s);
    metric_head(b, "copse_auth_passwords_total", "counter",
                "Passwords checked with bcrypt. Remembered passwords do not count.");
    metric_u64(b, "copse_auth_passwords_total", "outcome=\"right\"", s.right);
    metric_u64(b, "copse_auth_passwords_total", "outcome=\"wrong\"", s.wrong);
    metric_counter(b, "copse_auth_throttled_total",
                   "Requests that got HTTP 429 after too many wrong passwords.", s.throttled);
    metric_counter(b, "copse_auth_refused_total",
                   "Requests that got HTTP 503 because too many passwords were waiting.",
                   s.refused);
    metric_gauge(b, "copse_auth_waiting", "Passwords that wait to be checked or hashed.",
                 s.waiting);
}

static void health(struct buf *b, unsigned condition)
{
    metric_gauge(b, "copse_healthy", "1 if /health succeeds.",
                 !condition_has(condition, EFFECT_UNHEALTHY));
    metric_gauge(b, "copse_ready", "1 if /readyz succeeds.",
                 !condition_has(condition, EFFECT_UNREADY));
    metric_head(b, "copse_condition", "gauge", "1 while this member is sick for that cause.");
    for (const struct ailment_row *row = condition_table; row->name != NULL; row++)
        buf_printf(b, "copse_condition{cause=\"%s\"} %d\n", row->name,
                   (condition & row->ailment) != 0);
}

static void problems(struct buf *b, const struct api_call *call)
{
    struct survey s;
    struct diagnosis d;
    survey_take(&s, call);
    diagnosis_make(&d, &s);
    metric_head(b, "copse_problems", "gauge",
                "Problems that this member sees in the cluster. copse status explains them.");
    for (enum problem_kind kind = PROBLEM_NONE + 1; kind < PROBLEM_KINDS; kind++)
        buf_printf(b, "copse_problems{kind=\"%s\"} %u\n", diagnosis_kind_names[kind],
                   d.counts[kind]);
    diagnosis_fini(&d);
    roll_fini(&s.roll);
}

void metrics_handle(const struct api_call *call, struct api_result *out)
{
    struct engine *e = call->api->engine;
    struct buf *b = &out->reply.body;
    struct engine_figures f;
    engine_figures(e, &f);
    health(b, api_condition(call));
    problems(b, call);
    server(b, e, &f);
    followers(b, e);
    disk(b, &f);
    memory(b, &f, call->api->memory);
    store(b, e, &f);
    leases(b, e, &f);
    if (call->api->guard != NULL)
        passwords(b, call->api->guard);
    if (call->api->metrics != NULL)
        call->api->metrics(call->api->metrics_ctx, b);
    out->reply.status = 200;
    out->reply.type = API_TYPE_METRICS;
}
