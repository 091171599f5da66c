/* url: the parts of Go's net/url, path and net/http that v2's keys and parameters go through. */
#include "base/hex.h"
#include "base/proto/url.h"

#include <stdbool.h>

bool url_unescape(struct buf *out, struct span s, enum url_mode mode, struct span *bad)
{
    size_t before = out->len;

    buf_reserve(out, s.len);
    for (size_t i = 0; i < s.len; i++) {
        char c = s.ptr[i];

        if (c == '%') {
            size_t left = s.len - i;
            int high = left > 2 ? hex_value(s.ptr[i + 1]) : -1;
            int low = left > 2 ? hex_value(s.ptr[i + 2]) : -1;

            if (high < 0 || low < 0) {
                *bad = span_make(s.ptr + i, left < 3 ? left : 3);
                out->len = before;
                return false;
            }
            c = (char)(high << 4 | low);
            i += 2;
        } else if (c == '+' && mode == URL_QUERY) {
            c = ' ';
        }
        out->ptr[out->len++] = c;
    }
    return true;
}

static bool is_unreserved(char c)
{
    return (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') || (c >= '0' && c <= '9') || c == '-' ||
           c == '_' || c == '.' || c == '~';
}

static void add_escaped(struct buf *out, char c)
{
    static const char hex[] = "0123456789ABCDEF";
    unsigned char u = (unsigned char)c;

    buf_char(out, '%');
    buf_char(out, hex[u >> 4]);
    buf_char(out, hex[u & 15]);
}

static void escape(struct buf *out, struct span s, const char *plain)
{
    for (size_t i = 0; i < s.len; i++) {
        char c = s.ptr[i];

        /* NUL is found by strchr, as the end of the string. */
        if (is_unreserved(c) || (c != '\0' && strchr(plain, c) != NULL))
            buf_char(out, c);
        else
            add_escaped(out, c);
    }
}

void url_escape_path(struct buf *out, struct span s)
{
    escape(out, s, "$&+,/:;=@");
}

void url_escape_key(struct buf *out, struct span s)
{
    escape(out, s, "$,/:@");
}

void url_escape_query(struct buf *out, struct span s)
{
    for (size_t i = 0; i < s.len; i++) {
        char c = s.ptr[i];

        if (is_unreserved(c))
            buf_char(out, c);
        else if (c == ' ')
            buf_char(out, '+');
        else
            add_escaped(out, c);
    }
}

bool url_next_pair(struct span *rest, struct url_pair *pair)
{
    while (rest->len > 0) {
        struct span one = span_cut(rest, '&');

        if (one.len == 0)
            continue;
        pair->name = span_cut(&one, '=');
        pair->value = one;
        return true;
    }
    return false;
}

/* Takes the last component off what was appended to OUT from START on. */
static void drop_component(struct buf *out, size_t start)
{
    while (out->len > start && out->ptr[out->len - 1] != '/')
        out->len--;
    if (out->len > start)
        out->len--;
}

bool url_clean_path(struct buf *out, struct span s)
{
    size_t start = out->len;

    for (struct span rest = s; rest.len > 0;) {
        struct span name = span_cut(&rest, '/');

        if (name.len == 0 || span_eq(name, SPAN(".")))
            continue;
        if (span_eq(name, SPAN(".."))) {
            drop_component(out, start);
            continue;
        }
        buf_char(out, '/');
        buf_span(out, name);
    }
    /* The root; or a trailing slash, which is kept. */
    if (out->len == start || s.ptr[s.len - 1] == '/')
        buf_char(out, '/');
    return span_eq(span_from(buf_as_span(out), start), s);
}

struct span url_without_authority(struct span raw)
{
    for (size_t i = 0; i + 3 <= raw.len && raw.ptr[i] != '/' && raw.ptr[i] != '?'; i++) {
        if (memcmp(raw.ptr + i, "://", 3) != 0)
            continue;
        raw = span_from(raw, i + 3);
        while (raw.len > 0 && raw.ptr[0] != '/' && raw.ptr[0] != '?')
            raw = span_from(raw, 1);
        return raw;
    }
    return raw;
}

bool url_path_starts(struct span path, struct span prefix)
{
    size_t at = 0;

    for (size_t i = 0; i < prefix.len; i++) {
        if (at == path.len || path.ptr[at++] != prefix.ptr[i])
            return false;
        while (prefix.ptr[i] == '/' && at < path.len && path.ptr[at] == '/')
            at++;
    }
    return true;
}
