#include "net/httpd/plain_head.h"

#include "base/ascii.h"

#include <string.h>
#include <strings.h>

#define LENGTH_DIGITS 7 /* of Content-Length: no longer body is plain */

static const char version[] = " HTTP/1.1", version10[] = " HTTP/1.0";

/* Headers that a plain request has at most once. */
struct seen {
    bool length, connection;
};

/* From line to line: memmem would look at each byte. */
size_t plain_head_length(struct span input)
{
    for (size_t at = 0; at < input.len; at++) {
        const char *end = memchr(input.ptr + at, '\n', input.len - at);

        if (end == NULL)
            return 0;
        at = (size_t)(end - input.ptr);
        if (at >= 3 && memcmp(end - 3, "\r\n\r\n", 4) == 0)
            return at + 1;
    }
    return 0;
}

static bool is_plain_name(struct span s)
{
    static const unsigned char plain[256] = {
        ['-'] = 1, ['0' ... '9'] = 1, ['A' ... 'Z'] = 1, ['a' ... 'z'] = 1};
    unsigned all = 1;

    for (size_t i = 0; i < s.len; i++)
        all &= plain[(unsigned char)s.ptr[i]];
    return all != 0 && s.len > 0;
}

static bool is_named(struct span name, const char *word, size_t len)
{
    return name.len == len && strncasecmp(name.ptr, word, len) == 0;
}

#define IS_NAMED(name, word) is_named(name, word, sizeof(word) - 1)

static bool parse_length(struct span value, uint64_t *out)
{
    size_t n = 0;

    if (value.len == 0 || value.len > LENGTH_DIGITS)
        return false;
    for (size_t i = 0; i < value.len; i++) {
        if (value.ptr[i] < '0' || value.ptr[i] > '9')
            return false;
        n = n * 10 + (size_t)(value.ptr[i] - '0');
    }
    *out = n;
    return true;
}

/* Headers that say where a request ends, or what becomes of the connection. */
static bool take_framing(struct plain_head *h, struct span name, struct span value,
                         struct seen *seen)
{
    switch (name.len) {
    case 6:
        return !IS_NAMED(name, "Expect");
    case 7:
        return !IS_NAMED(name, "Upgrade") && !IS_NAMED(name, "Trailer");
    case 10:
        if (!IS_NAMED(name, "Connection"))
            return true;
        if (seen->connection)
            return false;
        seen->connection = true;
        h->is_last = IS_NAMED(value, "close");
        return h->is_last || IS_NAMED(value, "keep-alive");
    case 14:
        if (!IS_NAMED(name, "Content-Length"))
            return true;
        if (seen->length)
            return false;
        seen->length = true;
        return parse_length(value, &h->head.body_bytes);
    case 17:
        return !IS_NAMED(name, "Transfer-Encoding");
    default:
        return true;
    }
}

/* Takes the line that *REST begins with, without its end; only called when there is one. An empty
 * line, which is none of a head, stands for one with a byte that is not printable ASCII. */
static struct span take_line(struct span *rest)
{
    const char *end = memchr(rest->ptr, '\r', rest->len);
    struct span line = span_make(rest->ptr, (size_t)(end - rest->ptr));

    *rest = span_from(*rest, line.len + 2);
    return end[1] == '\n' && ascii_odd(line.ptr, line.len, ' ') == 0 ? line : span_make(end, 0);
}

static bool parse_first_line(struct span line, struct plain_head *out)
{
    size_t version_len = sizeof(version) - 1;
    const char *blank = memchr(line.ptr, ' ', line.len);
    size_t method_len = blank != NULL ? (size_t)(blank - line.ptr) : 0;

    if (method_len == 0 || method_len > PLAIN_METHOD_BYTES ||
        line.len < method_len + 2 + version_len)
        return false;
    out->head.http10 = memcmp(line.ptr + line.len - version_len, version, version_len) != 0;
    out->is_last = out->head.http10;
    if (out->head.http10 && memcmp(line.ptr + line.len - version_len, version10, version_len) != 0)
        return false;
    out->head.method = span_make(line.ptr, method_len);
    out->head.target = span_make(blank + 1, line.len - method_len - 1 - version_len);
    for (size_t i = 0; i < method_len; i++) {
        if (line.ptr[i] < 'A' || line.ptr[i] > 'Z')
            return false;
    }
    return out->head.target.ptr[0] == '/' &&
           memchr(out->head.target.ptr, ' ', out->head.target.len) == NULL;
}

bool plain_head_parse(struct span head, struct plain_head *out)
{
    struct seen seen = {0};

    out->head = (struct httpd_head){.headers = out->headers};
    if (!parse_first_line(take_line(&head), out))
        return false;
    while (head.len > 2) {
        struct span line = take_line(&head);
        const char *colon = memchr(line.ptr, ':', line.len);

        if (colon == NULL || out->head.n_headers == PLAIN_HEADERS)
            return false;

        struct span name = span_make(line.ptr, (size_t)(colon - line.ptr));
        struct span value = span_from(line, name.len + 1);

        while (value.len > 0 && value.ptr[0] == ' ')
            value = span_from(value, 1);
        if (!is_plain_name(name) || !take_framing(out, name, value, &seen))
            return false;
        out->headers[out->head.n_headers].name = name;
        out->headers[out->head.n_headers++].value = value;
    }
    return true;
}

bool plain_head_has_false_end(struct span head)
{
    for (;;) {
        struct span line = span_cut(&head, '\n');

        if (line.len == 0 || span_eq(line, SPAN("\r")))
            return false;
        if (line.len <= 2 && (line.ptr[0] == '\0' || line.ptr[0] == ':'))
            return true;
    }
}
