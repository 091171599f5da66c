/* Bytes of a snapshot: whatever loads is a sound store and gives the same bytes again. Lines
 * without an end get the right one, so that sums and checksum need not be guessed; lines with one
 * must also be right by themselves. The length tells in which pieces they come. */
#include "data/codec/load.h"
#include "data/codec/dump_head.h"
#include "store_look.h"
#include "fuzz.h"
#include "past_checks.h"

static void check_same(const struct load_result *r, struct span want)
{
    struct buf got = {0};
    SCOPED(buf) head = {0};

    store_check(r->store);

    struct dump *d =
        dump_new(&r->head, store_pin(r->store, 0), event_list_of(r->events, r->n_events));
    struct lease_list leases;

    lease_list_take(&leases, store_leases(r->store));
    dump_leases(d, &leases);
    dump_trials(d, store_trials(r->store));

    while (dump_more(d, &got, 100))
        continue;
    dump_free(d);
    store_unpin(r->store, 0);
    /* what was written by an earlier version is written anew in the present format */
    buf_printf(&head, "{\"copse\":\"snapshot\",\"format\":%u,", dump_format(r->head.level));
    if (span_starts(want, buf_as_span(&head)))
        CP_ASSERT(span_eq(buf_as_span(&got), want));
    buf_fini(&got);
}

static void check_rules(struct store *s)
{
    const struct version *v = store_pin(s, 0);
    const struct past *past = version_past(v);

    for (unsigned i = 0; past != NULL && i < past->n_rules; i++)
        past_checks_read(v, past_rule_key(past->rules[i]));
    store_unpin(s, 0);
}

/* A member checks a snapshot that it receives, and relies on that when it loads it. */
static bool passes_check(struct span whole)
{
    struct load *l = load_new_check();
    struct err e;
    bool passes = load_feed(l, whole, &e) == 0 && load_finish_check(l, &e) == 0;

    load_free(l);
    return passes;
}

static void finish(struct load *l, struct span whole)
{
    struct load_result r;
    struct err e;
    bool loads = load_finish(l, &r, &e) == 0;

    if (loads) {
        check_same(&r, whole);
        check_rules(r.store);
    }
    CP_ASSERT(passes_check(whole) == loads);
    load_result_fini(&r);
}

int LLVMFuzzerTestOneInput(const uint8_t *bytes, size_t n)
{
    struct load *l = load_new();
    struct err e;
    struct buf whole = {0};
    size_t piece = n % 7 == 0 ? 5 : n % 7 == 1 ? 64 : n + 1;
    bool ok = true;

    buf_add(&whole, bytes, n);
    for (size_t at = 0; ok && at < n; at += piece)
        ok = load_feed(l, span_make(bytes + at, n - at < piece ? n - at : piece), &e) == 0;
    if (ok && n > 0) {
        size_t end = whole.len;

        load_seal(l, &whole);
        if (load_feed(l, span_make(whole.ptr + end, whole.len - end), &e) != 0)
            whole.len = end; /* it had an end, or lacks its head or the end of a line */
    }
    if (ok && whole.len == n) { /* the second end has spoilt that load */
        load_free(l);
        l = load_new();
        (void)!load_feed(l, buf_as_span(&whole), &e);
    }
    finish(l, buf_as_span(&whole));
    load_free(l);
    buf_fini(&whole);
    return 0;
}
