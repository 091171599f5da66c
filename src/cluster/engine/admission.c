#include "cluster/engine/admission.h"

#include "base/log.h"
#include "base/num.h"

#include <inttypes.h>

#define CREDIT_BYTES    32768
#define GROWTH_PER_BYTE 256 /* at most: two bytes of a path make a directory */
#define TRICKLE_BYTES   32768
#define TRICKLE_MS      100
/* A value on its way is a body, a command, a log record, a node, an event and a response. */
#define COPIES_OF_A_WRITE 8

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
    if (data_bytes > 0 && (why->needed_bytes > room_bytes || is_too_large(why))) {
        a->refused++;
        log_seldom(LOG_WARN, "memory.full", LOG_MEMBER("member", why->member),
                   LOG_U("data_bytes", why->data_bytes),
                   LOG_U("data_limit_bytes", why->data_limit_bytes),
                   LOG_U("needs_bytes", why->needed_bytes),
                   LOG_S("effect", "writes that add data are refused"),
                   LOG_S("do", "delete keys, or raise --max-memory of that member"));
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
    const char *remedy = past_rules(a->use->state->store) != NULL
                             ? "delete keys, drop kept changes with `copse history --compact`"
                             : "delete keys";
    member_read(member != NULL ? member->info : NULL, &info);
    buf_printf(out, "this write adds %" PRIu64 " bytes, and member ", why->needed_bytes);
    if (info.name.len > 0)
        buf_span(out, info.name);
    else
        buf_printf(out, "%" PRIx64, why->member);
    buf_printf(out,
               " holds %.1f of at most %.1f MiB of data in %" PRIu64 " MiB of memory: %s, "
               "or raise its --max-memory",
               (double)why->data_bytes / MIB, (double)why->data_limit_bytes / MIB,
               why->memory_limit_bytes / MIB, is_too_large(why) ? "write less at a time" : remedy);
}
