#include "data/codec/dump_recent.h"

#include "data/store/version.h"

#include <inttypes.h>

bool dump_recent_begin(struct dump_past *d, struct buf *b, const struct version *v,
                       uint64_t founding_id)
{
    const struct past_rule *recent = v->recent;
    if (recent == NULL || recent->oldest == v->index)
        return false;
    buf_printf(b, "{\"recent\":%" PRIu64 ",\"cluster\":", v->index);
    lines_hex(b, founding_id, 16);
    buf_printf(b, ",\"bytes\":%" PRIu64 ",\"oldest\":%" PRIu64 ",\"time\":%" PRId64, recent->bytes,
               recent->oldest, recent->oldest_ns);
    buf_printf(b, ",\"accounts\":%" PRIu64 ",\"refresh\":%" PRIu64 "}\n", recent->accounts_index,
               recent->refresh_index);
    for (unsigned i = 0; v->past != NULL && i < v->past->n_rules; i++) {
        const struct past_rule *rule = v->past->rules[i];
        if (!rule->is_whole)
            continue;
        buf_lit(b, "{\"whole");
        lines_bytes(b, past_rule_key(rule));
        buf_printf(b, ",\"oldest\":%" PRIu64 "}\n", rule->oldest);
    }
    *d = (struct dump_past){.rule = recent};
    return true;
}
