/* A request for /v2/keys: a letter for the method, a line with the Content-Type, a line with the
 * query, the body. */
#include "api/keys/keys_parse.h"

#include "base/num.h"
#include "data/codec/command.h"
#include "fuzz.h"
#include "base/proto/url.h"

static enum v2_method method_of(uint8_t letter)
{
    static const enum v2_method methods[] = {V2_M_GET,  V2_M_HEAD,   V2_M_PUT,
                                             V2_M_POST, V2_M_DELETE, V2_M_PATCH};
    const char *at = letter != '\0' ? strchr("GHPODA", letter) : NULL;
    return at != NULL ? methods[at - "GHPODA"] : methods[letter % 5];
}

static struct span take_line(struct span *rest)
{
    const char *end = rest->len > 0 ? memchr(rest->ptr, '\n', rest->len) : NULL;
    struct span line = {rest->ptr, end != NULL ? (size_t)(end - rest->ptr) : rest->len};
    *rest = span_from(*rest, end != NULL ? line.len + 1 : line.len);
    return line;
}

/* What is added is a number, and there is no condition: the log takes nothing else. */
static void check_increment(const struct store_op *op)
{
    int64_t by;
    CP_ASSERT(op->verb == OP_INCR && num_i64(op->value, &by));
    CP_ASSERT((op->flags & ~(unsigned)(OP_HAS_TTL | OP_WINDOW)) == 0 && op->exist == OP_EXIST_ANY);
    CP_ASSERT(op->prev_index == 0 && op->prev_value.len == 0);
}

static void check_op(const struct api_request *rq, const struct store_op *op)
{
    bool delete = rq->method == V2_M_DELETE;
    CP_ASSERT(rq->method != V2_M_GET && rq->method != V2_M_HEAD);
    CP_ASSERT(op->verb == (delete ? OP_DELETE : rq->method == V2_M_PUT ? OP_PUT : OP_POST));
    CP_ASSERT(delete || (op->flags & OP_RECURSIVE) == 0);
    CP_ASSERT(!delete || (op->value.len == 0 && (op->flags & (OP_HAS_TTL | OP_REFRESH)) == 0));
    CP_ASSERT(op->verb == OP_PUT || op->exist == OP_EXIST_ANY);
    CP_ASSERT((op->flags & OP_HAS_PREV_VALUE) == 0 || op->prev_value.len > 0);
    if ((op->flags & OP_REFRESH) != 0)
        CP_ASSERT(op->value.len == 0 && (op->flags & OP_HAS_TTL) != 0);
    /* every byte can be read */
    uint64_t sum = 0;
    for (size_t i = 0; i < op->value.len; i++)
        sum += (unsigned char)op->value.ptr[i];
    for (size_t i = 0; i < op->prev_value.len; i++)
        sum += (unsigned char)op->prev_value.ptr[i];
    CP_ASSERT(sum < UINT64_MAX);
}

/* Every member must be able to read the command, and know the feature level that it needs. */
static void check_logged(const struct store_op *op)
{
    struct blob *bytes = command_encode(&(struct command){.kind = COMMAND_STORE, .op = *op});
    struct command c;
    CP_ASSERT(command_decode(blob_span(bytes), &c, NULL) == 0 && c.op.flags == op->flags);
    CP_ASSERT((c.format == 6) == ((op->flags & (OP_HAS_MODE | OP_WINDOW)) != 0));
    blob_unref(bytes);
}

int LLVMFuzzerTestOneInput(const uint8_t *bytes, size_t n)
{
    if (n == 0)
        return 0;
    struct span rest = span_make(bytes + 1, n - 1);
    struct api_request rq = {.method = method_of(bytes[0])};
    rq.content_type = take_line(&rest);
    struct span query = take_line(&rest);
    rq.body = rest;

    struct keys_request k;
    enum v2_code code = keys_parse(&(struct policy){0}, &rq, SPAN("/a/"), query, &k);
    CP_ASSERT(code == k.code);
    if (code == V2_OK) {
        CP_ASSERT(k.cause.len == 0);
        CP_ASSERT(span_eq(k.path, SPAN("/a")));
        CP_ASSERT(k.kind != KEYS_WATCH || (rq.method == V2_M_GET && !k.quorum));
        if (rq.method == V2_M_PATCH && k.increments) /* else it is refused: keys.c */
            check_increment(&k.op);
        else if (k.kind == KEYS_WRITE && rq.method != V2_M_PATCH)
            check_op(&rq, &k.op);
        if (k.kind == KEYS_WRITE && (rq.method != V2_M_PATCH || k.increments))
            check_logged(&k.op);
    } else {
        CP_ASSERT(v2_status(code) == 400 && v2_message(code)[0] != '\0');
        CP_ASSERT(k.cause.len > 0);
    }
    keys_request_fini(&k);
    return 0;
}
