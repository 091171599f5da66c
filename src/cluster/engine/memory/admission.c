#include "cluster/engine/memory/admission.h"

#include "base/log.h"
#include "base/memory/memory_advice.h"
#include "base/num.h"

#include <inttypes.h>

#define CREDIT_BYTES    32768
#define GROWTH_PER_BYTE 256 /* at most: two bytes of a path make a directory */
#define TRICKLE_BYTES   32768
#define TRICKLE_MS      100
#define COMPACTION_MS   500 /* then it counts as lost */
#define COMPACTION_PARTS                                                                           \
    64                  /* of the data limit are dropped beyond the need, so that it is seldom */
#define WORKER_PARTS 64 /* of the data limit lie beyond it, for the claims and notes of jobs */

static bool trickles(struct admission *a, uint64_t bytes)
{
    uint64_t now_ms = a->use->env->now_ms;
    if (now_ms >= a->trickle_ms) {
        a->trickle_ms = now_ms + TRICKLE_MS;
        a->trickle_bytes = TRICKLE_BYTES;
    }
    if (bytes > a->trickle_bytes)
        return false;
    a->trickle_bytes -= bytes;
    return true;
}

/* Only while all accepted writes are in the log. */
static void forget_applied_growth(struct admission *a)
{
    uint64_t applied = a->use->state->index, last = consensus_last_index(a->use->env->consensus);
    if (applied < num_min(a->older_index, last))
        return;
    a->older_growth_bytes = applied < last ? a->growth_bytes : 0;
    a->older_index = last;
    a->growth_bytes = 0;
}

static bool is_too_large(const struct memory_shortage *room)
{
    return room->needed_bytes >
           memory_spare(room->memory_limit_bytes, room->data_bytes) / COPIES_OF_A_WRITE;
}

/* Whether a write that adds DATA_BYTES would be accepted if no changes were kept. */
static bool fits_without_history(const struct admission *a, const struct memory_shortage *why,
                                 uint64_t data_bytes)
{
    const struct past *past = past_rules(a->use->state->store);
    if (past == NULL)
        return false;
    struct memory_shortage bare =
        member_reports_least_room(a->use->reports, why->data_bytes - past->used);
    bare.needed_bytes = why->needed_bytes;
    return data_bytes <= num_excess(bare.data_limit_bytes, bare.data_bytes) && !is_too_large(&bare);
}

/* The room that workers have in a full store, which they could otherwise never empty. */
static uint64_t worker_room_bytes(const struct memory_shortage *why)
{
    return num_excess(why->data_limit_bytes + why->data_limit_bytes / WORKER_PARTS,
                      why->data_bytes);
}

/* The largest history gives way, so that a busy directory does not wipe out that of a quiet one. */
static enum admission_verdict compact(struct admission *a, const struct memory_shortage *why)
{
    const struct past *past = past_rules(a->use->state->store);
    if (a->use->env->now_ms < a->compaction_ms && a->compacted_rule < past->n_rules &&
        past->rules[a->compacted_rule]->oldest < a->compaction.before)
        return ADMISSION_WAIT;

    a->compacted_rule = 0;
    for (unsigned i = 1; i < past->n_rules; i++)
        if (past->rules[i]->used > past->rules[a->compacted_rule]->used)
            a->compacted_rule = i;
    const struct past_rule *rule = past->rules[a->compacted_rule];
    uint64_t bytes = why->data_limit_bytes / COMPACTION_PARTS +
                     num_excess(why->data_bytes + why->needed_bytes, why->data_limit_bytes);
    size_t n = 0;
    while (n + 1 < rule->n_changes && rule->changes[n]->size < bytes)
        bytes -= rule->changes[n++]->size;
    a->compaction = (struct past_op){
        .verb = PAST_COMPACT, .key = past_rule_key(rule), .before = rule->changes[n]->txn_last};
    a->compaction_ms = a->use->env->now_ms + COMPACTION_MS;
    log_seldom(
        LOG_WARN, "history.gives_way", LOG_SPAN("key", past_rule_key(rule)),
        LOG_U("oldest", a->compaction.before), LOG_MEMBER("member", why->member),
        LOG_S("effect", "memory is full, so older changes can no longer be undone"),
        LOG_S("do", "lower --max-bytes of the history, or " MEMORY_ADVICE_FOR("that member")));
    return ADMISSION_COMPACT;
}

enum admission_verdict admission_judge(struct admission *a, struct blob *command,
                                       uint64_t ahead_bytes, struct memory_shortage *why)
{
    const struct engine_env *env = a->use->env;
    uint64_t bytes = log_entry_bytes(command);
    if (bytes <= a->credit_bytes) {
        a->credit_bytes -= bytes;
        return ADMISSION_ACCEPT;
    }
    a->credit_bytes = 0;
    uint64_t unapplied_bytes =
        consensus_bytes_after(env->consensus, a->use->state->index) + ahead_bytes;
    bool slow =
        a->use->slows_writes || unapplied_bytes >= memory_share(env->memory, SHARE_UNAPPLIED);
    if (slow && !trickles(a, bytes))
        return ADMISSION_WAIT;
    if (env->memory == NULL)
        return ADMISSION_ACCEPT;

    struct store_stats store;
    store_stats(a->use->state->store, &store);
    if (ahead_bytes == 0)
        forget_applied_growth(a);
    *why = member_reports_least_room(a->use->reports, store.data_bytes);
    struct command c;
    int rv = command_decode(blob_span(command), &c, NULL);
    CP_ASSERT(rv == 0); /* made here, or checked when it was received */
    uint64_t data_bytes = state_machine_growth(a->use->state, &c);
    why->needed_bytes = data_bytes + state_machine_history_growth(a->use->state, &c);
    uint64_t room_bytes = num_excess(why->data_limit_bytes, why->data_bytes);
    if (data_bytes == 0 && why->needed_bytes > room_bytes) {
        command_mark_memory_full(command); /* it goes on, in place of its rule's oldest changes */
        return ADMISSION_ACCEPT;
    }
    bool lacks_room = data_bytes > 0 && (why->needed_bytes > room_bytes || is_too_large(why));
    if (lacks_room && fits_without_history(a, why, data_bytes)) {
        if (store.history_bytes > 0)
            return compact(a, why);
        command_mark_memory_full(command); /* only its own change does not fit */
        why->needed_bytes = data_bytes;
    } else if (lacks_room && data_bytes <= worker_room_bytes(why) &&
               state_machine_works_on_jobs(&c)) {
        if (why->needed_bytes > data_bytes)
            command_mark_memory_full(command);
        why->needed_bytes = data_bytes;
        room_bytes = worker_room_bytes(why);
    } else if (lacks_room) {
        atomic_fetch_add(&env->memory->refused_writes, 1);
        log_seldom(LOG_WARN, "memory.full", LOG_MEMBER("member", why->member),
                   LOG_U("data_bytes", why->data_bytes),
                   LOG_U("data_limit_bytes", why->data_limit_bytes),
                   LOG_U("needs_bytes", why->needed_bytes),
                   LOG_S("effect", "writes that add data are refused"),
                   LOG_S("do", "delete keys (copse du finds the largest), or " MEMORY_ADVICE_FOR(
                                   "that member")));
        return ADMISSION_REFUSE;
    }
    /* Whether it fits depends on the writes before it. */
    if (why->needed_bytes > num_excess(room_bytes, a->growth_bytes + a->older_growth_bytes))
        return ADMISSION_WAIT;
    a->growth_bytes += why->needed_bytes;
    if (!slow && unapplied_bytes + bytes + CREDIT_BYTES <= room_bytes / GROWTH_PER_BYTE)
        a->credit_bytes = CREDIT_BYTES;
    return ADMISSION_ACCEPT;
}

void admission_explain(const struct admission *a, const struct memory_shortage *why,
                       struct buf *out)
{
    const struct member *member = member_find(&a->use->state->members.table, why->member);
    struct command_member info;
    member_read(member != NULL ? member->info : NULL, &info);
    buf_printf(out, "this write adds %" PRIu64 " bytes, and member ", why->needed_bytes);
    if (info.name.len > 0)
        buf_span(out, info.name);
    else
        buf_printf(out, "%" PRIx64, why->member);
    buf_printf(out,
               " holds %.1f of at most %.1f MiB of data in %" PRIu64 " MiB of memory: %s, "
               "or " MEMORY_ADVICE_FOR("it"),
               (double)why->data_bytes / MIB, (double)why->data_limit_bytes / MIB,
               why->memory_limit_bytes / MIB,
               is_too_large(why) ? "write less at a time" : "delete keys");
}

void admission_drop_credit(struct admission *a)
{
    a->credit_bytes = 0;
}
