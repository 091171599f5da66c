/* copse rollback. A dry run first turns the target into an index. Going back to an index can be
 * repeated safely, whereas a repeated "undo the newest change" would undo the undo. */
#include "base/proto/v2.h"
#include "cli/common/print.h"
#include "cli/common/when.h"
#include "cli/history/commands.h"
#include "cli/history/request.h"

#include <inttypes.h>
#include <stdio.h>

#define CONFLICTS_MAX 5

static json_t *plan(struct session *s, const struct opts *o, struct span to, struct fail *f)
{
    struct key_request r = {.method = "POST", .key = o->args[0]};

    buf_printf(&r.query, "dryRun%s", opts_flag(o, "dry-run") ? "" : "&keys");
    if (to.len > 0)
        pair_text(&r.query, "to", to);
    return history_ask(s, &r, f);
}

/* With `only_as_planned`, a change since the plan is an error: nobody has asked to undo that one.
 */
static json_t *step(struct session *s, const struct opts *o, const json_t *planned,
                    bool only_as_planned, struct fail *f)
{
    char condition[48];

    snprintf(condition, sizeof(condition), "If-Match: \"%" PRIu64 "\"",
             node_number(planned, "treeIndex"));
    for (int conflicts = 1;; conflicts++) {
        struct key_request r = {
            .method = "POST", .key = o->args[0], .header = only_as_planned ? condition : NULL};

        buf_printf(&r.query, "keys%s", opts_flag(o, "in-steps") ? "&partial" : "");
        pair_number(&r.query, "to", node_number(planned, "to"));

        json_t *response = history_ask(s, &r, f);

        if (response != NULL || f->code != V2_TEST_FAILED || only_as_planned ||
            conflicts == CONFLICTS_MAX)
            return response;
    }
}

/* Returns the response to the last step, with the counts and changes of all steps. */
static json_t *apply(struct session *s, const struct opts *o, const json_t *planned, struct fail *f)
{
    json_t *undone = json_object_get(planned, "undone"), *changes = json_array(), *response;
    uint64_t written = 0, deleted = 0;

    while ((response = step(s, o, planned, undone != NULL && written + deleted == 0, f)) != NULL) {
        uint64_t remaining = node_number(response, "remaining");

        written += node_number(response, "written");
        deleted += node_number(response, "deleted");
        json_array_extend(changes, json_object_get(response, "changes"));
        if (remaining == 0)
            break;
        fprintf(stderr, "back to %" PRIu64 ": %" PRIu64 " changes made, %" PRIu64 " to go\n",
                node_number(planned, "to"), written + deleted, remaining);
        json_decref(response);
    }
    if (response == NULL) {
        if (f->code == V2_TEST_FAILED)
            buf_lit(&f->text, "\nAnother client has changed the key meanwhile.");
        if (f->code == V2_TEST_FAILED || f->sent || written + deleted > 0)
            buf_printf(&f->text, "\nTo go on, run the command again with --to %" PRIu64 ".",
                       node_number(planned, "to"));
        json_decref(changes);
        return NULL;
    }
    json_object_set(response, "undone", undone);
    json_object_set_new(response, "written", json_integer((json_int_t)written));
    json_object_set_new(response, "deleted", json_integer((json_int_t)deleted));
    json_object_set_new(response, "changes", changes);
    return response;
}

static void show_plan(const json_t *planned)
{
    const json_t *changes = json_object_get(planned, "changes");
    struct buf out = {0};

    for (size_t i = 0; i < json_array_size(changes); i++) {
        const json_t *change = json_array_get(changes, i);
        bool deletes = span_eq(node_text(change, "action"), SPAN("delete"));

        buf_printf(&out, "%c ",
                   deletes                                       ? '-'
                   : json_object_get(change, "prevNode") != NULL ? '~'
                                                                 : '+');
        history_describe(&out, change);
    }
    print_out(&out);
    buf_fini(&out);
    if (json_is_true(json_object_get(planned, "more")))
        fprintf(stderr, "Only the first changes are shown, of %" PRIu64 ".\n",
                node_number(planned, "written") + node_number(planned, "deleted"));
    if (node_number(planned, "remaining") > 0)
        fprintf(stderr, "This rollback needs --in-steps.\n");
}

static void show(const struct session *s, const struct opts *o, const json_t *response)
{
    uint64_t undone = node_number(response, "undone"), skipped = node_number(response, "skipped");

    if (session_wants_json(s))
        print_json(response);
    else if (opts_flag(o, "dry-run"))
        show_plan(response);
    else
        printf("%s %" PRIu64 ": %" PRIu64 " written, %" PRIu64 " deleted, index %" PRIu64 "\n",
               undone > 0 ? "undid" : "back to", undone > 0 ? undone : node_number(response, "to"),
               node_number(response, "written"), node_number(response, "deleted"),
               node_number(response, "index"));
    if (skipped > 0)
        fprintf(stderr, "Left alone because of a ttl or a lease: %" PRIu64 "\n", skipped);
}

enum exit_status rollback_run(struct session *s, const struct opts *o)
{
    struct buf to = {0};
    struct fail f = {0};
    enum exit_status status = when_option(o, "to", &to);

    if (status == EXIT_FINE)
        status = history_begin(s, o);
    if (status != EXIT_FINE) {
        buf_fini(&to);
        return status;
    }

    json_t *planned = plan(s, o, buf_as_span(&to), &f), *response = NULL;

    if (opts_flag(o, "dry-run"))
        response = json_incref(planned);
    else if (node_number(planned, "remaining") > 0 && !opts_flag(o, "in-steps"))
        buf_lit(&f.text, "too many changes for one transaction; nothing was written. --in-steps "
                         "makes them in several");
    else if (planned != NULL)
        response = apply(s, o, planned, &f);
    if (response != NULL)
        show(s, o, response);
    else
        status = session_fail(&f, EXIT_SERVER);
    json_decref(response);
    json_decref(planned);
    buf_fini(&to);
    fail_fini(&f);
    return status;
}
