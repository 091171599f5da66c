/* A delivered directory of keys that has been deleted: see deleted_directory.h. */
#include "deliver/pull/deleted_directory.h"

#include "base/proto/index_gap.h"
#include "base/proto/v2.h"
#include "client/requests/key_request.h"
#include "client/tree/key_path.h"

#define ORIGIN "origin"

/* ---- the servers ---- */

/* The error of a missing key names the first missing directory on the way to it. That takes no
 * permission for the parent. A key that is back already is about to be read again. */
static enum exit_status ask_for_parent(struct source *source, const char *key,
                                       struct key_origin *out, struct err *e)
{
    struct client *client = &source->session->client;
    const uint64_t watched_id = client->founding_id;
    struct time_limit limit = session_limit(source->session, SESSION_TIME_IF_GIVEN);
    struct event_reply reply;
    SCOPED(fail) f = {0};

    /* The client learns of a wipe only from its next watch, and must not learn of it sooner. */
    client_forget_founding_id(client);
    limit.is_patient = true;
    http_wake_on(client->http, source->cancel_fd);

    int rc = key_request_latest(source->session, &limit, key, &reply, &f);

    http_wake_on(client->http, -1);
    out->founding_id = client->founding_id;
    client_resume_founding_id(client, watched_id);
    out->has_parent = f.code == V2_KEY_NOT_FOUND && span_eq(buf_as_span(&f.reason), span_of(key));
    if (rc == 0)
        event_reply_fini(&reply);
    if (rc == 0 || (f.code > 0 && f.code < V2_RAFT_INTERNAL))
        return EXIT_FINE;
    fail_explain(&f, e);
    return session_status_of(&f);
}

enum exit_status deleted_directory_find_origin(struct source *source, const struct recipe *recipe,
                                               struct inputs **inputs, struct key_origin *out,
                                               struct err *e)
{
    const struct span key = span_of(recipe->keys[0]);

    if (*inputs == NULL) {
        *inputs = inputs_new(1);
        (*inputs)->index = source->server_index;
        CP_ASSERT(inputs_set(*inputs, 0, key, NULL, 0, NULL) == 0);
    }
    *out = (struct key_origin){source->session->client.founding_id, source->server_index, false};
    if (recipe->layers[0].is_live || recipe->layers[0].is_optional || source->at.len > 0 ||
        key_path_depth(key) < 2)
        return EXIT_FINE;
    out->has_parent = (*inputs)->items[0].content != NULL;
    return out->has_parent ? EXIT_FINE : ask_for_parent(source, recipe->keys[0], out, e);
}

/* ---- the record ---- */

/* If it cannot be read, the files stay. Servers without a founding id show a wipe or a restore
 * only in their index. */
static bool was_delivered(struct state_dir state, const char *key, const struct key_origin *origin)
{
    SCOPED(buf) bytes = {0};

    if (state_file_read(state, ORIGIN, &bytes, NULL) != 0)
        return false;

    struct reader r = {.rest = buf_as_span(&bytes)};
    struct span delivered = state_file_take_text(&r);
    uint64_t founding_id = state_file_take_number(&r, UINT64_MAX);
    uint64_t index = state_file_take_number(&r, UINT64_MAX);

    return state_file_check_end(&r, state, ORIGIN, NULL) == 0 && span_eq(delivered, span_of(key)) &&
           founding_id == origin->founding_id &&
           (founding_id != 0 || !index_gap_lies_between(index, origin->server_index));
}

void deleted_directory_take(struct state_dir state, const struct recipe *recipe,
                            const struct key_origin *origin, struct inputs *inputs, struct err *why)
{
    struct input *input = &inputs->items[0];
    const struct tree_node empty = {.key = input->key, .is_dir = true};

    if (input->content != NULL || !origin->has_parent ||
        !was_delivered(state, recipe->keys[0], origin))
        return;
    if (!recipe->allow_empty) {
        content_refuse(input->key,
                       "the directory has been deleted, and its files stay; use --allow-empty "
                       "with pull if they are meant to go",
                       why);
        return;
    }
    CP_ASSERT(inputs_set(inputs, 0, input->key, &empty, 1, NULL) == 0);
    input->stamp = 0; /* rollout compares it with that of a missing key */
    *why = (struct err){0};
}

int deleted_directory_note(struct state_dir state, const struct recipe *recipe,
                           const struct key_origin *origin, const struct inputs *inputs,
                           struct err *e)
{
    const struct tree_node *content = inputs->items[0].content;
    SCOPED(buf) bytes = {0};

    if (!origin->has_parent || content == NULL || !content->is_dir)
        return state_file_may_exist(state, ORIGIN) ? state_file_remove(state, ORIGIN, e) : 0;
    state_file_add_text(&bytes, span_of(recipe->keys[0]));
    state_file_add_number(&bytes, origin->founding_id);
    state_file_add_number(&bytes, origin->founding_id == 0 ? inputs->index : 0);
    return state_file_update(state, ORIGIN, buf_as_span(&bytes), e);
}
