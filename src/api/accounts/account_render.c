#include "api/accounts/account_render.h"

#include "api/common/reply.h"
#include "base/json/jsonw.h"

static void add_texts(struct buf *b, const char *name, struct texts t)
{
    api_json_comma(b);
    buf_printf(b, "\"%s\":", name);
    if (t.null) {
        buf_lit(b, "null");
        return;
    }
    buf_char(b, '[');
    for (struct span text; texts_next(&t, &text);) {
        api_json_comma(b);
        jsonw_str(b, text);
    }
    buf_char(b, ']');
}

void account_render_user(struct buf *b, struct span name, struct texts roles)
{
    buf_lit(b, "{\"user\":");
    jsonw_str(b, name);
    add_texts(b, "roles", roles);
    buf_char(b, '}');
}

void account_render_role(struct buf *b, struct span name, struct texts read, struct texts write)
{
    buf_lit(b, "{\"role\":");
    jsonw_str(b, name);
    buf_lit(b, ",\"permissions\":{\"kv\":{");
    add_texts(b, "read", read);
    add_texts(b, "write", write);
    buf_lit(b, "}}}");
}

bool account_render_role_named(struct buf *b, const struct accounts *a, struct span name)
{
    const struct role *r = accounts_role(a, name);
    bool is_root = span_eq(name, ACCOUNT_ROOT);
    if (r == NULL && !is_root)
        return false;
    api_json_comma(b);
    if (is_root)
        buf_lit(b, "{\"role\":\"root\",\"permissions\":{\"kv\":{\"read\":[\"/*\"],"
                   "\"write\":[\"/*\"]}}}");
    else
        account_render_role(b, name, r->read, r->write);
    return true;
}

bool account_render_whole_user(struct api_reply *reply, struct memory_budget *budget,
                               const struct accounts *a, const struct user *u, struct span *missing)
{
    bool implied;
    struct texts roles = user_roles(u, &implied);
    struct buf *b = &reply->body;
    buf_lit(b, "{\"user\":");
    jsonw_str(b, u->name);
    size_t without_roles = b->len;
    buf_lit(b, ",\"roles\":[");
    for (struct span name; texts_next(&roles, &name);) {
        if (!account_render_role_named(b, a, name) && missing->ptr == NULL)
            *missing = name;
        if (!api_reply_fits(reply, budget, 0))
            return false;
    }
    if (implied)
        (void)account_render_role_named(b, a, ACCOUNT_ROOT);
    if (b->ptr[b->len - 1] == '[')
        b->len = without_roles;
    else
        buf_char(b, ']');
    buf_char(b, '}');
    return api_reply_fits(reply, budget, 0);
}
