/* The lines that a clean stop saves of the last hour, for a member whose snapshot is at index 20.
 * Whatever loads must be a sound store, in which every state that it offers can be read and rolled
 * back to. The length tells in which pieces the bytes come. */
#include "data/codec/load_recent.h"
#include "data/codec/render_past.h"
#include "data/store/history/past_rules.h"
#include "data/store/history/rollback.h"
#include "fuzz.h"
#include "store_look.h"

enum { SNAPSHOT_INDEX = 20, CLUSTER_ID = 1 };

static struct store *new_store(void)
{
    struct store *s = store_new();
    const struct store_op put = {.verb = OP_PUT, .path = SPAN("/a/k"), .value = SPAN("now")};
    struct store_result r;

    CP_ASSERT(store_apply(s, &put, 0, &r) == V2_OK);
    (void)store_raise(s, SNAPSHOT_INDEX - store_index(s));
    past_rules_apply(s, &(struct past_op){.verb = PAST_KEEP, .key = SPAN("/kept")}, 0);
    store_publish(s);
    return s;
}

static void read_past(const struct version *v, struct span key)
{
    SCOPED(buf) text = {0};

    render_past_changes(
        &text, v, key,
        &(struct render_past_scope){.before = UINT64_MAX, .limit = 99, .bytes_max = SIZE_MAX});
    for (uint64_t wanted = 0, index; wanted <= SNAPSHOT_INDEX; wanted++) {
        struct rollback plan;

        if (past_resolve(v, key, &(struct past_when){.index = wanted}, true, &index, &text) !=
            V2_OK)
            continue;
        CP_ASSERT(rollback_plan(&plan, v, key, index, SIZE_MAX, NULL));
        rollback_fini(&plan);
    }
}

int LLVMFuzzerTestOneInput(const uint8_t *bytes, size_t n)
{
    struct store *s = new_store();
    struct load_recent *load = load_recent_new(s, CLUSTER_ID);
    size_t piece = n % 3 == 0 ? 5 : n + 1;

    for (size_t at = 0; at < n; at += piece)
        if (!load_recent_feed(load, span_make(bytes + at, n - at < piece ? n - at : piece)))
            break;
    (void)load_recent_finish(load);
    store_check(s);

    const struct version *v = store_pin(s, 0);

    read_past(v, SPAN("/"));
    read_past(v, SPAN("/a"));
    store_unpin(s, 0);
    store_free(s);
    return 0;
}
