#include "deliver/push/side_effects.h"

#include "client/requests/key_request.h"
#include "deliver/push/canary_priv.h"

#define MACHINES_NAMED_MAX 3
#define NODE_START         "{\"key\":"

void side_effects_name_surplus(const struct push_plan *plan, struct buf *out)
{
    if (plan->surplus.count == 0)
        return;
    buf_lit(out, "Warning: these keys stay although git lacks them: ");
    first_names_write(&plan->surplus, out);
    buf_lit(out, ". Add --delete to remove them, and --exclude for keys that must stay\n");
}

/* Takes the JSON of one node from the start of a listing, up to where the next node begins. No
 * string can hold NODE_START, because its quotes would be escaped there. */
static struct span cut_node(struct span *listing)
{
    const char *next = memmem(listing->ptr + 1, listing->len - 1, NODE_START, strlen(NODE_START));
    struct span node =
        span_make(listing->ptr, next != NULL ? (size_t)(next - listing->ptr) : listing->len);

    *listing = span_from(*listing, node.len);
    return node;
}

/* Few reports of a large fleet tell of an edit. Parsing the others too would take half as long as
 * the whole push. */
static void add_edited(struct fleet *fleet, struct span listing)
{
    while (listing.len > 0) {
        struct span json = cut_node(&listing);
        bool may_have_edit =
            span_contains(json, SPAN("\\\"edited")) || span_contains(json, SPAN("\\\"added"));

        if (!may_have_edit || !span_starts(json, SPAN(NODE_START)))
            continue;

        SCOPED(key_node_reader) reader = {.json.rest = json};
        struct key_node node;

        key_node_read_head(&reader, &node);
        if (reader.json.state == GOJSON_CURSOR_GOOD && node.has_value && !node.has_lost_name)
            fleet_add_report(fleet, node.key, node.value,
                             node.ttl_s > 0 ? (uint64_t)node.ttl_s : 0);
    }
}

void side_effects_name_edits(const struct push_plan *plan, struct client *c, struct buf *out)
{
    const struct key_request request = {
        .base.is_fresh = true,
        .key = REPORT_DIRECTORY "/",
        .query = {.is_recursive = true, .is_sorted = true, .has_hidden = true}};
    SCOPED(http_reply) reply = {0};
    SCOPED(fail) f = {0};
    SCOPED(buf) line = {0};
    struct fleet fleet;
    size_t count = 0;

    if (plan->transaction.count == 0 || key_request_exchange(c, &request, &reply, &f) != 0 ||
        reply_check(&reply, &f) != 0)
        return;
    fleet_init(&fleet, REPORT_DIRECTORY, buf_cstr(&reply.cluster_id), &plan->transaction);
    add_edited(&fleet, buf_as_span(&reply.body));
    for (size_t i = 0; i < fleet.count; i++) {
        buf_clear(&line);
        canary_warn_of_edits(&line, &fleet, &fleet.machines[i]);
        if (line.len > 0 && ++count <= MACHINES_NAMED_MAX)
            buf_span(out, buf_as_span(&line));
    }
    if (count > MACHINES_NAMED_MAX)
        buf_printf(out, "Warning: the same holds for %zu more; copse rollout lists all edits\n",
                   count - MACHINES_NAMED_MAX);
    fleet_fini(&fleet);
}
