#include "cli/copy/leases.h"

#include "base/mem.h"
#include "base/proto/v2.h"
#include "cli/common/reply.h"

#include <stdlib.h>

struct lease_key {
    char *text;
    size_t len;
    uint64_t ttl_s;
};

static struct span key_of(const struct lease_key *k)
{
    return (struct span){k->text, k->len};
}

static int by_key(const void *a, const void *b)
{
    return span_cmp(key_of(a), key_of(b));
}

static void add_key(struct leases *l, const json_t *key, uint64_t ttl_s)
{
    if (!json_is_string(key))
        return;
    l->keys = mem_realloc(l->keys, (l->count + 1) * sizeof(*l->keys));
    l->keys[l->count++] =
        (struct lease_key){.text = mem_dup(json_string_value(key), json_string_length(key)),
                           .len = json_string_length(key),
                           .ttl_s = ttl_s};
}

static void take_leases(struct leases *l, const json_t *root)
{
    const json_t *lease, *key;
    size_t i, k;

    json_array_foreach(json_object_get(root, "leases"), i, lease)
    {
        uint64_t ttl_s = node_number(lease, "ttl");

        add_key(l, json_object_get(lease, "key"), ttl_s);
        json_array_foreach(json_object_get(lease, "keys"), k, key) add_key(l, key, ttl_s);
    }
    if (l->count > 0)
        qsort(l->keys, l->count, sizeof(*l->keys), by_key);
}

/* A member says so while there are members without leases. */
static bool has_no_leases(const struct http_reply *reply)
{
    struct fail f = {0};
    struct event_reply e;
    bool empty;
    bool too_early = reply->status == 503 && reply_event(reply, &e, &empty, &f) != 0 &&
                     f.code == V2_NOT_SUPPORTED;

    fail_fini(&f);
    return reply->status == 404 || too_early;
}

int leases_fetch(struct client *c, struct leases *out, struct fail *f)
{
    struct client_request r = {.method = "GET", .path = SPAN("/v2/leases")};
    struct http_reply reply = {0};
    json_t *root = NULL;

    *out = (struct leases){0};

    int rc = client_do(c, &r, &reply, f);

    if (has_no_leases(&reply)) {
        fail_clear(f);
        rc = 0;
    } else if (rc == 0 && reply.status == 200) {
        rc = reply_json(&reply, &root, f);
        take_leases(out, root);
        json_decref(root);
    } else if (rc == 0) {
        rc = reply_unexpected(&reply, f);
    }
    http_reply_fini(&reply);
    return rc;
}

uint64_t leases_ttl_s(const struct leases *l, struct span key)
{
    struct lease_key wanted = {.text = (char *)(uintptr_t)key.ptr, .len = key.len};
    const struct lease_key *found =
        l->count > 0 ? bsearch(&wanted, l->keys, l->count, sizeof(*l->keys), by_key) : NULL;

    return found != NULL ? found->ttl_s : 0;
}

void leases_fini(struct leases *l)
{
    for (size_t i = 0; i < l->count; i++)
        mem_free(l->keys[i].text);
    mem_free(l->keys);
    *l = (struct leases){0};
}
