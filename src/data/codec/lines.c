#include "data/codec/lines.h"

#include "base/base64.h"
#include "base/hex.h"
#include "base/json/jsonw.h"

#include <inttypes.h>

void lines_text(struct buf *b, struct span s)
{
    jsonw_text(b, s);
}

void lines_base64(struct buf *b, struct span s)
{
    buf_char(b, '"');
    base64_encode(b, s);
    buf_char(b, '"');
}

void lines_bytes(struct buf *b, struct span s)
{
    buf_reserve(b, s.len + 4);
    if (jsonw_clean_bytes(s) == s.len) {
        buf_lit(b, "\":\"");
        buf_span(b, s);
        buf_char(b, '"');
    } else if (jsonw_is_utf8(s)) {
        buf_lit(b, "\":");
        lines_text(b, s);
    } else {
        buf_lit(b, "64\":");
        lines_base64(b, s);
    }
}

void lines_hex(struct buf *b, uint64_t v, unsigned digits)
{
    buf_printf(b, "\"%0*" PRIx64 "\"", (int)digits, v);
}

void lines_end(struct buf *b, const struct lines_sums *s)
{
    buf_printf(b,
               "{\"end\":%" PRIu64 ",\"files\":%" PRIu64 ",\"dirs\":%" PRIu64 ",\"bytes\":%" PRIu64
               ",\"events\":%" PRIu64 ",\"crc32c\":",
               s->lines, s->files, s->dirs, s->bytes, s->events);
    lines_hex(b, s->crc, 8);
    buf_lit(b, "}\n");
}

bool lines_is_object(struct span json)
{
    if (json.len < 3 || json.ptr[0] != '{' || json.ptr[json.len - 2] != '}' ||
        json.ptr[json.len - 1] != '\n')
        return false;
    json.len--;
    for (size_t i = 0; i < json.len; i++) {
        if ((unsigned char)json.ptr[i] < 0x20)
            return false;
    }
    return jsonw_is_utf8(json);
}

bool line_fault(struct line *l, const char *want)
{
    l->want = want;
    return false;
}

bool line_skip(struct line *l, struct span text)
{
    if ((size_t)(l->end - l->at) < text.len || memcmp(l->at, text.ptr, text.len) != 0)
        return false;
    l->at += text.len;
    return true;
}

bool line_text(struct line *l, const char *text)
{
    return line_skip(l, span_of(text)) || line_fault(l, text);
}

bool line_u64(struct line *l, uint64_t *out)
{
    const char *from = l->at;
    uint64_t v = 0;

    for (; l->at < l->end && *l->at >= '0' && *l->at <= '9'; l->at++) {
        uint64_t digit = (uint64_t)(*l->at - '0');

        if (v > (UINT64_MAX - digit) / 10)
            return line_fault(l, "a number of 64 bits");
        v = v * 10 + digit;
    }
    if (l->at == from || (*from == '0' && l->at - from > 1))
        return line_fault(l, "a number");
    *out = v;
    return true;
}

bool line_i64(struct line *l, int64_t *out)
{
    bool negative = line_opt(l, "-");
    uint64_t v;

    if (!line_u64(l, &v))
        return false;
    if (v > (uint64_t)INT64_MAX + negative || (negative && v == 0))
        return line_fault(l, "a signed number of 64 bits");
    *out = (int64_t)(negative ? -v : v);
    return true;
}

bool line_named_u64(struct line *l, const char *text, uint64_t *out)
{
    return line_text(l, text) && line_u64(l, out);
}

bool line_named_i64(struct line *l, const char *text, int64_t *out)
{
    return line_text(l, text) && line_i64(l, out);
}

bool line_hex(struct line *l, unsigned digits, uint64_t *out)
{
    if (!line_text(l, "\""))
        return false;
    if (l->end - l->at < digits || !hex_fixed(l->at, digits, out))
        return line_fault(l, "hexadecimal digits");
    l->at += digits;
    return line_text(l, "\"");
}

/* Behind the backslash; gives the byte that is meant, or -1. */
static int escaped(struct line *l)
{
    static const char letters[] = "\"\\nrt", bytes[] = "\"\\\n\r\t";
    char c = l->at < l->end ? *l->at++ : '\0';
    const char *letter = memchr(letters, c, sizeof(letters) - 1);
    uint64_t byte;

    if (letter != NULL)
        return bytes[letter - letters];
    if (c != 'u' || l->end - l->at < 4 || !hex_fixed(l->at, 4, &byte))
        return -1;
    l->at += 4;
    return byte >= 0x20 || byte == '\n' || byte == '\r' || byte == '\t' ? -1 : (int)byte;
}

/* Passes the bytes that need no closer look. */
static void skip_clean(struct line *l)
{
    l->at += jsonw_clean_bytes(span_make(l->at, (size_t)(l->end - l->at)));
}

/* Behind the opening quote, at the first byte that is not clean. */
static bool string_slow(struct line *l, const char *from, struct buf *scratch, struct span *out)
{
    buf_clear(scratch);
    for (;;) {
        buf_add(scratch, from, (size_t)(l->at - from));
        if (l->at == l->end)
            return line_fault(l, "the end of a string");

        unsigned char c = (unsigned char)*l->at;

        from = l->at;
        if (c == '"') {
            l->at++;
            *out = buf_as_span(scratch);
            return true;
        }
        if (c == '\\') {
            l->at++;

            int byte = escaped(l);

            if (byte < 0)
                return line_fault(l, "an escape");
            buf_char(scratch, (char)byte);
            from = l->at;
        } else if (c < 0x20) {
            return line_fault(l, "no control byte");
        } else if (c < 0x80) {
            l->at++;
        } else {
            size_t n = jsonw_wide_len((const unsigned char *)l->at, (size_t)(l->end - l->at));

            if (n == 0)
                return line_fault(l, "UTF-8");
            l->at += n;
        }
        skip_clean(l);
    }
}

bool line_string(struct line *l, struct buf *scratch, struct span *out)
{
    if (!line_text(l, "\""))
        return false;

    const char *from = l->at;

    skip_clean(l);
    if (l->at == l->end || *l->at != '"')
        return string_slow(l, from, scratch, out);
    *out = span_make(from, (size_t)(l->at - from));
    l->at++;
    return true;
}

static bool line_base64(struct line *l, struct buf *scratch, struct span *out)
{
    if (!line_text(l, "\""))
        return false;

    const char *quote = memchr(l->at, '"', (size_t)(l->end - l->at));

    buf_clear(scratch);
    if (quote == NULL ||
        !base64_decode(scratch, span_make(l->at, (size_t)(quote - l->at)), BASE64_STRICT))
        return line_fault(l, "base64");
    *out = buf_as_span(scratch);
    l->at = quote + 1;
    return true;
}

bool line_bytes(struct line *l, struct buf *scratch, struct span *out)
{
    if (!line_opt(l, "64\":"))
        return line_text(l, "\":") && line_string(l, scratch, out);
    if (!line_base64(l, scratch, out))
        return false;
    return !jsonw_is_utf8(*out) || line_fault(l, "text, which is not written as base64");
}

bool line_action(struct line *line, enum v2_action *out)
{
    for (unsigned a = V2_GET; a <= V2_EXPIRE; a++) {
        struct line ahead = *line;

        if (line_skip(&ahead, span_of(v2_action_name((enum v2_action)a))) &&
            line_opt(&ahead, "\"")) {
            *line = ahead;
            *out = (enum v2_action)a;
            return true;
        }
    }
    return line_fault(line, "the name of an action");
}

bool line_object(struct line *l, struct buf *scratch, struct span *out)
{
    if (line_opt(l, "64\":"))
        return line_base64(l, scratch, out) &&
               (!lines_is_object(*out) || line_fault(l, "JSON, which is not written as base64"));
    if (!line_text(l, "\":"))
        return false;
    size_t len = (size_t)(l->end - l->at); /* up to the end, but for the line's own brace */
    buf_clear(scratch);
    if (len > 0)
        buf_add(scratch, l->at, len - 1);
    buf_char(scratch, '\n');
    *out = buf_as_span(scratch);
    if (!lines_is_object(*out))
        return line_fault(l, "an object");
    l->at = l->end - 1;
    return true;
}
