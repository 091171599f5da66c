#include "base/proto/peer_url.h"

#include "base/hex.h"
#include "base/text_quote.h"
#include "base/voice.h"

#include <ctype.h>

enum part { PART_USER, PART_HOST, PART_ZONE, PART_PATH }; /* what may stand, or be escaped, in it */

struct check {
    struct span text; /* what Go's messages quote */
    struct buf *why;
    bool is_plain;
};

struct parts {
    struct span scheme, host, path;
    bool opaque; /* something else than a path follows the scheme */
};

static bool is_one_of(char c, const char *set)
{
    return c != '\0' && strchr(set, c) != NULL;
}

static size_t first_of(struct span s, char c) /* s.len: none */
{
    return span_cut(&s, c).len;
}

static size_t last_of(struct span s, char c) /* s.len: none */
{
    const char *at = s.len > 0 ? memrchr(s.ptr, c, s.len) : NULL;
    return at != NULL ? (size_t)(at - s.ptr) : s.len;
}

static struct span head_of(struct span s, size_t n)
{
    return (struct span){s.ptr, n};
}

/* ---- messages ---- */

/* False: `parse "URL": BEFORE"WHAT"AFTER`; WHAT may be missing. */
static bool fail(const struct check *c, const char *before, struct span what, const char *after)
{
    if (c->is_plain) {
        text_quote(c->why, c->text);
        buf_lit(c->why, " is not a valid URL");
        return false;
    }
    buf_lit(c->why, "parse ");
    text_quote(c->why, c->text);
    buf_printf(c->why, ": %s", before);
    if (what.len > 0)
        text_quote(c->why, what);
    buf_span(c->why, span_of(after));
    return false;
}

static bool refuse(const struct check *c, struct span url, const char *rule)
{
    buf_printf(c->why, "%s: ", rule);
    buf_span(c->why, url);
    return false;
}

/* ---- net/url ---- */

static bool escape_fits(struct span s, enum part part)
{
    if (s.len < 3 || hex_value(s.ptr[1]) < 0 || hex_value(s.ptr[2]) < 0)
        return false;
    if (part != PART_HOST && part != PART_ZONE)
        return true;
    char byte = (char)(hex_value(s.ptr[1]) << 4 | hex_value(s.ptr[2]));
    if (span_eq(head_of(s, 3), SPAN("%25")))
        return true;
    if (part == PART_HOST)
        return hex_value(s.ptr[1]) >= 8; /* ASCII is not to be escaped */
    return byte == ' ' || isalnum((unsigned char)byte) || is_one_of(byte, "!$&'()*+,;=:[]<>\"-_.~");
}

static bool may_stand(char c, enum part part)
{
    if ((part != PART_HOST && part != PART_ZONE) || (unsigned char)c >= 0x80)
        return true;
    return isalnum((unsigned char)c) || is_one_of(c, "!$&'()*+,;=:[]<>\"-_.~");
}

static bool check_escapes(const struct check *c, struct span s, enum part part)
{
    for (size_t i = 0; i < s.len; i++) {
        struct span rest = span_from(s, i);
        if (s.ptr[i] == '%') {
            if (!escape_fits(rest, part))
                return fail(c, "invalid URL escape ", head_of(rest, rest.len < 3 ? rest.len : 3),
                            "");
            i += 2;
        } else if (!may_stand(s.ptr[i], part)) {
            return fail(c, "invalid character ", head_of(rest, 1), " in host name");
        }
    }
    return true;
}

static bool check_port(const struct check *c, struct span port)
{
    bool good = port.len == 0 || port.ptr[0] == ':';
    for (size_t i = 1; good && i < port.len; i++)
        good = isdigit((unsigned char)port.ptr[i]);
    return good || fail(c, "invalid port ", port, " after host");
}

static size_t find_zone(struct span s) /* s.len: none */
{
    size_t i = 0;
    while (i < s.len && !span_starts(span_from(s, i), SPAN("%25")))
        i++;
    return i;
}

static bool check_host(const struct check *c, struct span host)
{
    if (host.len == 0 || host.ptr[0] != '[') {
        size_t colon = last_of(host, ':');
        return check_port(c, span_from(host, colon)) && check_escapes(c, host, PART_HOST);
    }
    size_t end = last_of(host, ']');
    if (end == host.len)
        return fail(c, "missing ']' in host", (struct span){0}, "");
    struct span address = head_of(host, end);
    size_t zone = find_zone(address);
    return check_port(c, span_from(host, end + 1)) &&
           check_escapes(c, head_of(address, zone), PART_HOST) &&
           check_escapes(c, span_from(address, zone), PART_ZONE) &&
           check_escapes(c, span_from(host, end), PART_HOST);
}

static bool check_user(const struct check *c, struct span user)
{
    for (size_t i = 0; i < user.len; i++)
        if (!isalnum((unsigned char)user.ptr[i]) && !is_one_of(user.ptr[i], "-._:~!$&'()*+,;=%@"))
            return fail(c, "net/url: invalid userinfo", (struct span){0}, "");
    size_t colon = first_of(user, ':');
    return check_escapes(c, head_of(user, colon), PART_USER) &&
           check_escapes(c, span_from(user, colon), PART_USER);
}

static bool split_scheme(const struct check *c, struct span url, struct parts *out)
{
    for (size_t i = 0; i < url.len; i++) {
        char b = url.ptr[i];
        if (b == ':') {
            if (i == 0)
                return fail(c, "missing protocol scheme", (struct span){0}, "");
            out->scheme = head_of(url, i);
            out->path = span_from(url, i + 1);
            return true;
        }
        if (!isalpha((unsigned char)b) && (i == 0 || !is_one_of(b, "0123456789+-.")))
            break;
    }
    out->path = url;
    return true;
}

/* url.Parse of what stands before the '#'. */
static bool parse(const struct check *c, struct parts *out)
{
    struct span url = c->text;
    if (span_has_control(url))
        return fail(c, "net/url: invalid control character in URL", (struct span){0}, "");
    if (!split_scheme(c, url, out))
        return false;
    struct span rest = head_of(out->path, first_of(out->path, '?'));
    out->path = rest;
    if (rest.len == 0 || rest.ptr[0] != '/') {
        size_t slash = first_of(rest, '/'), colon = first_of(rest, ':');
        out->opaque = out->scheme.len > 0;
        if (!out->opaque && colon < slash)
            return fail(c, "first path segment in URL cannot contain colon", (struct span){0}, "");
        return out->opaque || check_escapes(c, rest, PART_PATH);
    }
    if (span_starts(rest, SPAN("//")) && (out->scheme.len > 0 || !span_starts(rest, SPAN("///")))) {
        struct span authority = span_from(rest, 2);
        size_t slash = first_of(authority, '/');
        out->path = span_from(authority, slash);
        authority = head_of(authority, slash);
        size_t at = last_of(authority, '@');
        bool has_user = at < authority.len;
        out->host = has_user ? span_from(authority, at + 1) : authority;
        if (!check_host(c, out->host) || (has_user && !check_user(c, head_of(authority, at))))
            return false;
    }
    return check_escapes(c, out->path, PART_PATH);
}

/* net.SplitHostPort finds both. */
static bool has_port(struct span host)
{
    size_t colon = last_of(host, ':');
    if (colon == host.len)
        return false;
    size_t from = 0; /* brackets may stand before it only */
    if (host.ptr[0] == '[') {
        from = first_of(host, ']') + 1;
        if (from != colon)
            return false;
        struct span inner = span_make(host.ptr + 1, from - 2);
        if (first_of(inner, '[') < inner.len)
            return false;
    } else if (first_of(host, ':') != colon) {
        return false;
    }
    struct span outer = span_from(host, from);
    return first_of(outer, '[') == outer.len && first_of(outer, ']') == outer.len;
}

static bool check_url(struct span s, bool is_plain, struct buf *why)
{
    static const char *const schemes[] = {"http", "https", "unix", "unixs"};
    struct span url = span_trim_space(s);
    size_t hash = first_of(url, '#');
    struct check c = {.text = head_of(url, hash), .why = why, .is_plain = is_plain};
    struct parts parts = {.opaque = false};
    if (!parse(&c, &parts))
        return false;
    c.text = url;
    if (!check_escapes(&c, span_from(url, hash), PART_PATH)) /* of the fragment */
        return false;
    bool known = false;
    for (size_t i = 0; i < CP_COUNT(schemes); i++)
        known = known || span_eq_nocase(parts.scheme, schemes[i]);
    if (!known)
        return refuse(&c, url, "URL scheme must be http, https, unix, or unixs");
    if (!has_port(parts.host))
        return refuse(&c, url, "URL address does not have the form \"host:port\"");
    if (parts.path.len > 0)
        return refuse(&c, url, "URL must not contain a path");
    return true;
}

bool peer_url_check(struct span s, struct buf *why)
{
    return check_url(s, false, why);
}

bool peer_url_lacks_scheme(struct span s)
{
    return s.len > 0 && memmem(s.ptr, s.len, "://", 3) == NULL;
}

bool peer_url_check_typed(struct span s, struct buf *why)
{
    struct span url = span_trim_space(s);
    bool is_plain = voice_get() == VOICE_PLAIN;
    if (!is_plain || !peer_url_lacks_scheme(url))
        return check_url(url, is_plain, why);
    buf_printf(why, "%.*s needs http:// or https:// in front", (int)url.len, url.ptr);
    return false;
}

struct peer_url peer_url_split(struct span url)
{
    struct buf ignored = {0};
    struct parts parts = {.opaque = false};
    (void)parse(&(struct check){.text = url, .why = &ignored}, &parts);
    buf_fini(&ignored);
    struct peer_url out = {.scheme = parts.scheme, .path = parts.path};
    size_t colon = last_of(parts.host, ':');
    struct span host = head_of(parts.host, colon);
    bool opens = span_starts(host, SPAN("[")), closes = host.len > 1 && host.ptr[colon - 1] == ']';
    if (colon == parts.host.len || opens != closes)
        return out;
    out.host = opens ? span_make(host.ptr + 1, host.len - 2) : host;
    out.port = span_from(url, (size_t)(host.ptr - url.ptr) + colon + 1);
    out.in_brackets = opens;
    return out;
}

bool peer_url_same(struct span a, struct span b)
{
    size_t colon = first_of(a, ':');

    return a.len == b.len && (colon == 0 || strncasecmp(a.ptr, b.ptr, colon) == 0) &&
           span_eq(span_from(a, colon), span_from(b, colon));
}

bool peer_url_is_loopback(const char *url)
{
    const char *at = strstr(url, "://");
    const char *host = at != NULL ? at + 3 : url;

    return strncmp(host, "127.", 4) == 0 || strncmp(host, "[::1]", 5) == 0 ||
           (strncmp(host, "localhost", 9) == 0 &&
            (host[9] == ':' || host[9] == '/' || host[9] == '\0'));
}

bool peer_url_is_local(const char *url)
{
    struct span host = peer_url_split(span_of(url)).host;

    return peer_url_is_loopback(url) || span_eq(host, SPAN("0.0.0.0")) || span_eq(host, SPAN("::"));
}

void peer_url_fold(char *url, size_t n)
{
    for (size_t i = 0; i < n && url[i] != ':'; i++)
        url[i] = (char)tolower((unsigned char)url[i]);
}
