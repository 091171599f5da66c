/* /etc/default/copse, as `service install` edits it. No line is lost, each change is reported, and
 * a second run has nothing to do. */
#include "base/saved_text.h"
#include "fuzz.h"
#include "service/install/identity.h"
#include "service/install/variables_edit.h"
#include "service/variables.h"

static bool may_continue(struct span text)
{
    return span_contains(text, SPAN("\\")) || span_contains(text, SPAN("\"")) ||
           span_contains(text, SPAN("'"));
}

static bool must_be_dropped(const struct variables_edit *edit, struct span line)
{
    if (edit->adds_existing && span_eq(span_trim_space(line), SPAN(VARIABLES_EXISTING)))
        return false;

    struct span name = span_trim_space(span_cut(&line, '='));
    size_t mark_bytes = span_starts(name, BYTE_ORDER_MARK) ? BYTE_ORDER_MARK.len : 0;

    return edit->drops_identity && identity_has_variable(span_from(name, mark_bytes));
}

static void check_lines(const struct variables_edit *edit, struct span old)
{
    struct span text = buf_as_span(&edit->text);
    bool has_dropped = false, may_be_in_value = false;

    while (old.len > 0) {
        CP_ASSERT(text.len > 0);

        struct span before = span_cut(&old, '\n'), after = span_cut(&text, '\n');
        bool is_dropped = after.len > before.len && after.ptr[0] == '#';

        CP_ASSERT(span_eq(span_from(after, is_dropped), before));
        CP_ASSERT(may_be_in_value || is_dropped == must_be_dropped(edit, before));
        has_dropped |= is_dropped;
        may_be_in_value |= may_continue(before);
    }
    CP_ASSERT(edit->drops_identity || !has_dropped);
    CP_ASSERT(text.len == 0 ||
              (edit->adds_existing && span_eq(text, SPAN(VARIABLES_EXISTING "\n"))));
    CP_ASSERT((edit->changes.len > 0) == (has_dropped || text.len > 0));
}

static void check_edit(struct variables_edit edit, struct span old)
{
    struct variables_edit again = edit;

    variables_edit_apply(&edit, old);
    check_lines(&edit, old);

    struct span text = buf_as_span(&edit.text);

    CP_ASSERT(!edit.adds_existing || span_contains(text, SPAN(VARIABLES_EXISTING)));
    variables_edit_apply(&again, text);
    CP_ASSERT(span_starts(buf_as_span(&again.text), text));
    /* If the last value has no end, the added line becomes a part of it. */
    CP_ASSERT(again.changes.len == 0 || (edit.adds_existing && may_continue(old)));
    variables_edit_fini(&edit);
    variables_edit_fini(&again);
}

int LLVMFuzzerTestOneInput(const uint8_t *bytes, size_t n)
{
    struct span old = span_make(bytes, n);

    check_edit((struct variables_edit){.drops_identity = true}, old);
    check_edit((struct variables_edit){.adds_existing = true}, old);
    check_edit((struct variables_edit){.drops_identity = true, .adds_existing = true}, old);
    return 0;
}
