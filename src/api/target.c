#include "api/target.h"

#include "api/common/reply.h"
#include "base/proto/url.h"

/* Is PATH its own clean form? Nearly every one is: no need to build it then. */
static bool is_clean(struct span path)
{
    for (size_t i = 0; i + 1 < path.len; i++) {
        if (path.ptr[i] != '/')
            continue;
        size_t dots = 0;
        while (i + 1 + dots < path.len && dots < 3 && path.ptr[i + 1 + dots] == '.')
            dots++;
        bool ends = i + 1 + dots == path.len || path.ptr[i + 1 + dots] == '/';
        if (ends && dots < 3) /* nothing, "." or ".." between two slashes */
            return false;
    }
    return path.len > 0;
}

enum target_kind target_parse(struct span raw, struct target *out)
{
    struct span local = url_without_authority(raw), bad;
    *out = (struct target){.query = local};
    struct span path = span_cut(&out->query, '?');
    /* behind an authority the path may be empty: the cleaning makes it "/" */
    if (path.len > 0 ? path.ptr[0] != '/' : local.len == raw.len)
        return TARGET_BAD;
    out->path = path;
    if (path.len > 0 && memchr(path.ptr, '%', path.len) != NULL) {
        if (!url_unescape(&out->decoded, path, URL_PATH, &bad))
            return TARGET_BAD;
        out->path = buf_as_span(&out->decoded);
    }
    if (is_clean(out->path))
        return TARGET_CLEAN;
    struct buf clean = {0};
    bool same = url_clean_path(&clean, out->path);
    CP_ASSERT(!same);
    url_escape_path(&out->location, buf_as_span(&clean));
    if (out->query.len > 0) {
        buf_char(&out->location, '?');
        buf_span(&out->location, out->query);
    }
    buf_fini(&clean);
    return TARGET_REDIRECT;
}

void target_fini(struct target *t)
{
    buf_fini(&t->decoded);
    buf_fini(&t->location);
}

static void add_html(struct buf *b, struct span s)
{
    static const char *const entities[] = {
        ['&'] = "&amp;", ['<'] = "&lt;", ['>'] = "&gt;", ['"'] = "&#34;", ['\''] = "&#39;"};
    for (size_t i = 0; i < s.len; i++) {
        unsigned char c = (unsigned char)s.ptr[i];
        if (c < CP_COUNT(entities) && entities[c] != NULL)
            buf_span(b, span_of(entities[c]));
        else
            buf_char(b, s.ptr[i]);
    }
}

/* Headers hold ASCII only: other bytes become lower-case escapes, as in Go's Redirect. */
static void add_header(struct buf *b, struct span location)
{
    for (size_t i = 0; i < location.len; i++) {
        if ((unsigned char)location.ptr[i] >= 0x80)
            buf_printf(b, "%%%x", (unsigned)(unsigned char)location.ptr[i]);
        else
            buf_char(b, location.ptr[i]);
    }
}

/* Whether the clean path is ROUTE, or lies below it. */
static bool leads_to(const struct target *t, struct span route)
{
    struct span location = buf_as_span(&t->location), clean = span_cut(&location, '?');
    return span_starts(clean, route) && (clean.len == route.len || clean.ptr[route.len] == '/');
}

/* Clients follow 301 with a GET, which succeeds here and changes nothing. Nor may they repeat the
 * request: after an empty variable, the clean path names a larger tree, or another lock. */
static bool must_refuse(const struct target *t, enum v2_method method)
{
    return (method == V2_M_POST || method == V2_M_PUT) &&
           (leads_to(t, SPAN("/v2/history")) || leads_to(t, SPAN("/v2/leases")));
}

/* Clients follow 301 without the body, and so would write an empty value without its condition. A
 * path with ".." may lead to a key that was not meant, so that write must not begin to work. */
static bool must_keep_body(const struct target *t, enum v2_method method)
{
    if (method != V2_M_PUT && method != V2_M_POST && method != V2_M_PATCH)
        return false;
    for (struct span rest = t->path; rest.len > 0;)
        if (span_eq(span_cut(&rest, '/'), SPAN("..")))
            return false;
    return leads_to(t, SPAN("/v2/keys"));
}

void target_redirect(const struct target *t, enum v2_method method, struct api_reply *reply)
{
    if (must_refuse(t, method)) {
        api_fixed(reply, 400, API_TYPE_TEXT,
                  SPAN("nothing was changed, because the path has an extra \"/\" or \".\". Check "
                       "whether a variable in it is empty\n"));
        return;
    }
    add_header(&reply->location, buf_as_span(&t->location));
    if (must_keep_body(t, method)) {
        api_fixed(reply, 307, API_TYPE_TEXT,
                  SPAN("nothing was written: remove the extra \"/\" or \".\" from the path, or "
                       "follow this redirect\n"));
        return;
    }
    reply->status = 301;
    if (method == V2_M_GET || method == V2_M_HEAD)
        reply->type = API_TYPE_HTML;
    if (method != V2_M_GET)
        return;
    buf_lit(&reply->body, "<a href=\"");
    add_html(&reply->body, buf_as_span(&t->location));
    buf_lit(&reply->body, "\">Moved Permanently</a>.\n\n");
}
