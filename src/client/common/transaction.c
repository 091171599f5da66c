/* transaction: see transaction.h. */
#include "base/err.h"
#include "client/common/fence.h"
#include "client/common/transaction.h"

#include <stdlib.h>
#include <string.h>

int transaction_add_fence(json_t *body, struct fail *f)
{
    json_t *conditions = json_object_get(body, "if");

    if (!fence_is_set())
        return 0;
    if (json_object_get(body, "else") != NULL) {
        buf_lit(&f->text, "a transaction with `else` cannot depend on COPSE_FENCE: `else` would "
                          "also run when the lock is lost");
        return ERR_USAGE;
    }
    if (conditions == NULL) {
        conditions = json_array();
        json_object_set_new(body, "if", conditions);
    }
    return fence_add_conditions(conditions, &f->text);
}

int transaction_post(struct client *c, const json_t *body, struct http_reply *reply, struct fail *f)
{
    char *text = json_dumps(body, JSON_COMPACT);
    struct client_request r = {.method = "POST",
                               .path = SPAN("/v2/txn"),
                               .body = text,
                               .body_bytes = strlen(text),
                               .content_type = "application/json",
                               .bare_failure = true};
    int rc = client_do(c, &r, reply, f);

    free(text);
    if (rc == 0 && reply_lacks_route(reply)) {
        buf_lit(&f->text, "the server has no transactions: it is etcd, or a copse that is too old");
        f->cause = FAIL_TOO_OLD;
        rc = ERR_NET;
    }
    return rc;
}

int transaction_send(struct session *s, json_t *body, struct http_reply *reply, struct fail *f)
{
    int rc = transaction_add_fence(body, f);

    return rc != 0 ? rc : transaction_post(&s->client, body, reply, f);
}

int transaction_send_one(struct session *s, json_t *condition, json_t *operation,
                         struct event_reply *out, struct fail *f)
{
    json_t *body = json_pack("{s:[o]}", "then", operation);
    struct http_reply reply = {0};

    if (condition != NULL)
        json_object_set_new(body, "if", json_pack("[o]", condition));

    int rc = transaction_send(s, body, &reply, f);

    if (rc == 0)
        rc = reply_first_result(&reply, out, f);
    http_reply_fini(&reply);
    json_decref(body);
    return rc;
}
