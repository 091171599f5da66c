/* The head of a response, line by line as libcurl hands it over, and whole as it is left in the
 * socket after an early refusal. */
#include "base/proto/response_head.h"
#include "client/httpc/http_priv.h"
#include "fuzz.h"

#include <string.h>

static bool has_line_end(struct span text)
{
    return span_contains(text, SPAN("\r")) || span_contains(text, SPAN("\n"));
}

static void check_fields(const struct buf *head)
{
    struct span rest = buf_as_span(head), name, value, index = SPAN("");
    bool has_index = false;

    while (response_head_next(&rest, &name, &value)) {
        /* The proxy passes each field on, so a line end would begin another one. */
        CP_ASSERT(!has_line_end(name) && !has_line_end(value));
        CP_ASSERT(!span_contains(name, SPAN(":")));
        CP_ASSERT(value.len == 0 || (value.ptr[0] != ' ' && value.ptr[value.len - 1] != ' '));
        if (!has_index && span_eq_nocase(name, "x-etcd-index")) {
            has_index = true;
            index = value;
        }
    }
    CP_ASSERT(span_eq(response_head_find(head, "X-Etcd-Index"), index));
}

static void check_early_refusal(struct span input)
{
    struct http_reply reply = {0};
    struct http_transfer transfer = {.reply = &reply};

    buf_span(&transfer.unread, input);
    if (http_early_take_refusal(&transfer)) {
        CP_ASSERT(reply.status >= 400 && reply.status <= 599 && reply.body.len < input.len);
        CP_ASSERT(span_eq(buf_as_span(&reply.body), span_from(input, input.len - reply.body.len)));
    } else {
        CP_ASSERT(reply.status == 0 && reply.body.len == 0);
    }
    buf_fini(&transfer.unread);
    http_reply_fini(&reply);
}

int LLVMFuzzerTestOneInput(const uint8_t *bytes, size_t n)
{
    struct buf head = {0};
    const uint8_t *end;

    for (size_t at = 0; (end = memchr(bytes + at, '\n', n - at)) != NULL;) {
        struct span line = span_make(bytes + at, (size_t)(end - bytes) + 1 - at);

        if (!response_head_add(&head, line))
            break;
        at += line.len;
    }
    CP_ASSERT(head.len <= RESPONSE_HEAD_BYTES_MAX);
    check_fields(&head);
    buf_fini(&head);
    check_early_refusal(span_make(bytes, n));
    return 0;
}
