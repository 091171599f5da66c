/* The report of a machine. Whatever is accepted can be shown, and means the same after it has been
 * written and read again. */
#include "deliver/report/report.h"
#include "fuzz.h"

static void check_fields(const struct report *r)
{
    struct buf line = {0};

    CP_ASSERT(r->key != NULL && r->error != NULL && r->cluster != NULL && r->template != NULL);
    CP_ASSERT(r->trial.error != NULL && r->trial.hint != NULL && r->unhealthy.reason != NULL);
    CP_ASSERT(r->state < REPORT_UNKNOWN && !report_is_foreign(r, r->cluster));
    CP_ASSERT(report_is_gone(r, REPORT_TTL_S) == (r->state == REPORT_GONE));
    for (size_t i = 0; i < r->inputs_count; i++)
        CP_ASSERT(report_input_at(r, i).key[0] == '/');
    /* This goes to the operator's terminal, where only a tab is harmless. */
    report_say_waiting(&line, r->lock.key, r->lock.holder, SPAN(REPORT_DIRECTORY));
    for (struct span rest = buf_as_span(&line); rest.len > 0;)
        CP_ASSERT(!span_has_control(span_cut(&rest, '\t')));
    buf_fini(&line);
}

static void check_round_trip(const struct report *r)
{
    struct buf written = {0}, rewritten = {0};
    struct report back;

    report_write(&written, r);
    CP_ASSERT(report_parse(buf_as_span(&written), &back));
    CP_ASSERT(strcmp(back.key, r->key) == 0 && strcmp(back.error, r->error) == 0);
    CP_ASSERT(back.index == r->index && back.read == r->read && back.refused == r->refused);
    CP_ASSERT(back.heartbeat_ms == r->heartbeat_ms && back.writer == r->writer);
    CP_ASSERT(back.inputs_count == r->inputs_count && back.trial.id == r->trial.id);
    CP_ASSERT(report_is_unhealthy(&back) == report_is_unhealthy(r));
    /* A lock without a key is not written, and neither is the wait for it. */
    CP_ASSERT(back.state == r->state || (r->state == REPORT_BEHIND && r->lock.key[0] == '\0'));
    report_write(&rewritten, &back);
    CP_ASSERT(span_eq(buf_as_span(&rewritten), buf_as_span(&written)));
    report_fini(&back);
    buf_fini(&written);
    buf_fini(&rewritten);
}

int LLVMFuzzerTestOneInput(const uint8_t *bytes, size_t n)
{
    struct report r;

    if (!report_parse(span_make(bytes, n), &r))
        return 0;
    check_fields(&r);
    check_round_trip(&r);
    report_fini(&r);
    return 0;
}
