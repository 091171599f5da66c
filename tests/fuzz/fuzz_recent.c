/* The lines that a clean stop saves of the last hour, for a member whose snapshot is at index 20.
 * Whatever loads must be a sound store, in which every state that it offers can be read and rolled
 * back to. It must also survive the next stop, and a lower limit. The length tells in which pieces
 * the bytes come. */
#include "data/codec/dump_recent.h"
#include "data/codec/load_recent.h"
#include "data/store/history/past_keep.h"
#include "data/store/history/past_rules.h"
#include "fuzz.h"
#include "past_checks.h"
#include "store_look.h"

enum { SNAPSHOT_INDEX = 20, CLUSTER_ID = 1 };

static void put(struct store *s, struct span path)
{
    const struct store_op op = {.verb = OP_PUT, .path = path, .value = SPAN("now")};
    struct store_result r;

    past_keep_begin(s, &(struct past_entry){.makes_holes = true, .dates_keys = true});
    CP_ASSERT(store_apply(s, &op, 0, &r) == V2_OK);
    (void)past_keep_end(s);
}

/* Returns the store of a member that starts with these lines. */
static struct store *start(struct span lines, size_t piece, bool *is_good)
{
    struct store *s = store_new();

    put(s, SPAN("/a/k"));
    (void)store_raise(s, SNAPSHOT_INDEX - store_index(s));
    past_rules_apply(s, &(struct past_op){.verb = PAST_KEEP, .key = SPAN("/kept")}, 0);
    store_publish(s);

    struct load_recent *load = load_recent_new(s, CLUSTER_ID);

    for (; lines.len > piece; lines = span_from(lines, piece))
        (void)load_recent_feed(load, span_make(lines.ptr, piece));
    (void)load_recent_feed(load, lines);
    *is_good = load_recent_finish(load);
    return s;
}

static void save(struct store *s, struct buf *out)
{
    struct dump_past lines;

    if (dump_recent_begin(&lines, out, store_pin(s, 0), CLUSTER_ID)) {
        for (struct node_rest rest = {0}; dump_past_line(&lines, out, &rest);)
            while (rest.value.len > 0)
                dump_continue_node(out, &rest);
        dump_past_fini(&lines);
    }
    store_unpin(s, 0);
}

/* The loader may shorten the head and the holes, but a change must keep all its fields. */
static void check_changes(struct span saved, struct span input)
{
    while (saved.len > 0) {
        struct span line = span_cut(&saved, '\n');

        if (span_starts(line, SPAN("{\"change")) || span_starts(line, SPAN("{\"wrote")) ||
            span_starts(line, SPAN("{\"was")))
            CP_ASSERT(span_contains(input, line));
    }
}

static void check_next_start(struct span saved)
{
    SCOPED(buf) again = {0};
    bool is_good;
    struct store *s = start(saved, SIZE_MAX, &is_good);

    save(s, &again);
    CP_ASSERT(is_good && span_eq(buf_as_span(&again), saved));
    store_free(s);
}

static void read_past(struct store *s, struct span key)
{
    store_check(s);
    past_checks_read(store_pin(s, 0), key);
    store_unpin(s, 0);
}

int LLVMFuzzerTestOneInput(const uint8_t *bytes, size_t n)
{
    SCOPED(buf) saved = {0};
    bool is_good;
    struct store *s = start(span_make(bytes, n), n % 3 == 0 ? 5 : SIZE_MAX, &is_good);

    save(s, &saved);
    CP_ASSERT(is_good || saved.len == 0);
    if (saved.len > 0) {
        check_changes(buf_as_span(&saved), span_make(bytes, n));
        check_next_start(buf_as_span(&saved));
        read_past(s, SPAN("/"));
        read_past(s, SPAN("/a"));
        past_keep_limit_recent(s, saved.len, 0); /* about as much as the changes take */
        put(s, SPAN("/a/k"));
        store_publish(s);
        read_past(s, SPAN("/a/k"));
    }
    store_check(s);
    store_free(s);
    return 0;
}
