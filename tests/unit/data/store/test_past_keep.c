/* What the end of a log entry reports about the key history. */
#include "rig.h"

#include "data/store/history/past_keep.h"
#include "data/store/history/past_rules.h"

enum { LIMIT = 10000 };

/* Writes BYTES to each of the KEYS in one entry. Returns the key of the rule that cannot keep it.
 */
static struct span overflowed_by(struct store *s, const char *keys, int bytes)
{
    SCOPED(buf) value = {0};
    struct store_result r;

    buf_printf(&value, "%*s", bytes, "");
    past_keep_begin(s, &(struct past_entry){.stamp_ns = NOW});
    for (struct span rest = span_of(keys); rest.len > 0;) {
        const struct store_op op = {
            .verb = OP_PUT, .path = span_cut(&rest, ' '), .value = buf_as_span(&value)};

        ck_assert_int_eq(store_apply(s, &op, NOW, &r), V2_OK);
    }

    const struct past_rule *rule = past_keep_end(s);

    return rule != NULL ? past_rule_key(rule) : SPAN("none");
}

TEST(a_rule_without_changes_does_not_count_as_too_small)
{
    struct store *s = store_new();

    for (struct span rest = SPAN("/a /b /c"); rest.len > 0;) {
        const struct past_op op = {.verb = PAST_KEEP, .key = span_cut(&rest, ' '), .bytes = LIMIT};

        (void)store_burn(s);
        past_rules_apply(s, &op, NOW);
    }
    ck_assert_span_eq(overflowed_by(s, "/a/k /c/k", 1), SPAN("none"), "around /b");
    ck_assert_span_eq(overflowed_by(s, "/b/k", LIMIT), SPAN("/b"), "too large");
    store_publish(s);
    store_free(s);
}
