/* key_transaction: see key_transaction.h. */
#include "base/err.h"
#include "base/json/jsonw.h"
#include "base/proto/url.h"
#include "cli/common/fence.h"
#include "cli/common/transaction.h"
#include "cli/keys/key_transaction.h"

#include <string.h>

static const struct {
    const char *command, *action;
    bool is_dir;
} actions[] = {
    {"set", "set", false},   {"update", "update", false},   {"mk", "create", false},
    {"setdir", "set", true}, {"updatedir", "update", true}, {"mkdir", "create", true},
    {"rm", "delete", false}, {"rmdir", "delete", true},
};

bool key_transaction_is_needed(const struct opts *o)
{
    return fence_is_set() || opts_text(o, "lease")[0] != '\0';
}

/* Appends KEY as the key API reads it: from the root, and without a slash at its end. */
static void add_key(struct buf *out, const char *key)
{
    struct buf path = {0};

    buf_printf(&path, "/%s", key);
    (void)url_clean_path(out, buf_as_span(&path));
    if (out->len > 1 && out->ptr[out->len - 1] == '/')
        out->len--;
    buf_fini(&path);
}

/* What must be true of KEY, or NULL. Nothing and 0 mean "do not compare", as for the key API. */
static json_t *condition(const struct opts *o, const char *key, bool removes)
{
    int64_t index = opts_int(o, removes ? "with-index" : "swap-with-index");
    const char *value = opts_text(o, removes ? "with-value" : "swap-with-value");

    if (index == 0 && value[0] == '\0')
        return NULL;

    json_t *c = json_pack("{s:s}", "key", key);

    if (index != 0)
        json_object_set_new(c, "modifiedIndex", json_integer(index));
    if (value[0] != '\0')
        json_object_set_new(c, "value", json_string(value));
    return c;
}

static json_t *operation(const char *command, const struct opts *o, const char *key,
                         const struct buf *value, bool has_condition)
{
    size_t i = 0;

    while (strcmp(actions[i].command, command) != 0)
        i++;

    /* A compared set keeps the createdIndex, as in the key API. Only `set` can bind to a lease. */
    bool swaps =
        has_condition && strcmp(actions[i].action, "set") == 0 && opts_text(o, "lease")[0] == '\0';
    json_t *op =
        json_pack("{s:s, s:s}", "action", swaps ? "update" : actions[i].action, "key", key);

    if (value != NULL)
        json_object_set_new(op, "value",
                            json_stringn(value->len > 0 ? value->ptr : "", value->len));
    if (actions[i].is_dir || opts_flag(o, "dir"))
        json_object_set_new(op, "dir", json_true());
    if (opts_flag(o, "recursive"))
        json_object_set_new(op, "recursive", json_true());
    if (opts_int(o, "ttl") > 0)
        json_object_set_new(op, "ttl", json_integer(opts_int(o, "ttl")));
    if (opts_text(o, "lease")[0] != '\0') {
        struct buf lease = {0};

        add_key(&lease, opts_text(o, "lease"));
        json_object_set_new(op, "lease", json_string(buf_cstr(&lease)));
        buf_fini(&lease);
    }
    return op;
}

/* Whether JSON can hold all texts. */
static bool is_utf8(const struct opts *o, const char *key, const struct buf *value)
{
    static const char *const texts[] = {"swap-with-value", "with-value", "lease"};
    bool all = jsonw_is_utf8(span_of(key)) && (value == NULL || jsonw_is_utf8(buf_as_span(value)));

    for (size_t i = 0; i < CP_COUNT(texts); i++)
        all = all && jsonw_is_utf8(span_of(opts_text(o, texts[i])));
    return all;
}

int key_transaction_send(struct session *s, const char *command, const struct opts *o,
                         const char *key, const struct buf *value, struct event_reply *out,
                         struct fail *f)
{
    struct buf path = {0};

    if (opts_flag(o, "in-order")) {
        buf_lit(&f->text,
                "mk --in-order cannot depend on COPSE_FENCE: transactions have no keys in order");
        return ERR_USAGE;
    }
    if (!is_utf8(o, key, value)) {
        buf_lit(&f->text, "a text that is not UTF-8 cannot depend on COPSE_FENCE or a lease: "
                          "transactions are JSON");
        return ERR_USAGE;
    }
    add_key(&path, key);

    json_t *c = condition(o, buf_cstr(&path), strncmp(command, "rm", 2) == 0);
    json_t *op = operation(command, o, buf_cstr(&path), value, c != NULL);
    int rc = transaction_send_one(s, c, op, out, f);

    buf_fini(&path);
    return rc;
}
