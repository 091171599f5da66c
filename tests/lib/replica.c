#include "replica.h"

#include "cluster/state/proposal.h"
#include "data/codec/dump_recent.h"
#include "data/codec/load.h"
#include "data/codec/load_recent.h"
#include "store_look.h"

#define CLUSTER_ID 1

static uint64_t zero(void *ctx CP_UNUSED)
{
    return 0;
}

static int64_t epoch(void *ctx CP_UNUSED)
{
    return 0;
}

struct replica *replica_new(void)
{
    static const struct clock stopped = {
        .mono_ns = zero, .wall_ns = epoch, .boot_ns = zero, .boot_id = zero};
    struct replica *r = mem_zalloc(sizeof *r);
    cluster_time_start(&r->time, &stopped, &(struct time_found){0});
    state_machine_init(&r->state, 1, &r->time, 1, 0);
    replica_apply(r, &(struct command){.kind = COMMAND_LEVEL, .level = FEATURE_LEVEL});
    return r;
}

void replica_free(struct replica *r)
{
    store_check(r->state.store);
    state_machine_fini(&r->state);
    mem_free(r);
}

enum v2_code replica_apply(struct replica *r, const struct command *c)
{
    struct log_entry entry = {.term = 1, .type = ENTRY_COMMAND, .payload = command_encode(c)};
    struct command decoded;
    struct proposal p = {.code = V2_OK};
    CP_ASSERT(command_decode(blob_span(entry.payload), &decoded, NULL) == 0);
    state_machine_apply(&r->state, r->state.index + 1, &entry, &decoded, &p);
    while (p.txn.n > 0)
        event_unref(p.txn.results[--p.txn.n]);
    mem_free(p.txn.results);
    event_unref(p.event);
    buf_fini(&p.cause);
    blob_unref(entry.payload);
    return p.code;
}

void replica_dump(struct replica *r, struct buf *out)
{
    const struct snapshot_mark mark = {.index = r->state.index, .term = r->state.term};
    const struct version *v;
    int pin;
    state_machine_publish(&r->state);
    struct dump *d = state_machine_dump(&r->state, &mark, &v, &pin);
    buf_clear(out);
    while (dump_more(d, out, 1))
        continue;
    dump_free(d);
    store_pin_release(r->state.store, pin);
}

static void load_with(struct load *l, struct span snapshot, struct load_result *out)
{
    struct err e;
    if (load_feed(l, snapshot, &e) != 0 || load_finish(l, out, &e) != 0)
        CP_NEVER(e.text);
    load_free(l);
}

struct replica *replica_start(struct span snapshot)
{
    struct replica *r = replica_new();
    struct load_result loaded;
    struct snapshot_mark mark;
    load_with(load_new_check(), snapshot, &loaded);
    load_result_fini(&loaded);
    load_with(load_new(), snapshot, &loaded);
    state_machine_restore(&r->state, &loaded, &mark);
    load_result_fini(&loaded);
    return r;
}

void replica_save_recent(struct replica *r, struct buf *out)
{
    struct dump_past lines;
    state_machine_publish(&r->state);
    buf_clear(out);
    if (dump_recent_begin(&lines, out, store_pin(r->state.store, 0), CLUSTER_ID)) {
        for (struct node_rest rest = {0}; dump_past_line(&lines, out, &rest);)
            while (rest.value.len > 0)
                dump_continue_node(out, &rest);
        dump_past_fini(&lines);
    }
    store_unpin(r->state.store, 0);
}

bool replica_load_recent(struct replica *r, struct span lines)
{
    struct load_recent *load = load_recent_new(r->state.store, CLUSTER_ID);
    size_t half = lines.len / 2; /* so that a line is usually fed in two parts */
    if (load_recent_feed(load, span_make(lines.ptr, half)))
        load_recent_feed(load, span_from(lines, half));
    return load_recent_finish(load);
}

void replica_install(struct replica *r, struct span snapshot)
{
    struct load_result loaded;
    load_with(load_new(), snapshot, &loaded);
    state_machine_replace(&r->state, &loaded, r->watch_ended);
    load_result_fini(&loaded);
}
