/* The JSON of a transaction, or one as it stands in the log: what can be read can be written to the
 * log, and comes back as the same bytes. */
#include "api/keys/txn_body.h"
#include "data/codec/txn.h"
#include "fuzz.h"

#include <stdlib.h>

static void check_again(const struct txn *t)
{
    static struct txn got;
    struct buf once = {0}, twice = {0};

    enum command_kind kind = txn_pack(&once, t);
    CP_ASSERT(txn_unpack(kind, buf_as_span(&once), &got));
    txn_pack(&twice, &got);
    CP_ASSERT(span_eq(buf_as_span(&once), buf_as_span(&twice)));
    txn_fini(&got);
    buf_fini(&once);
    buf_fini(&twice);
}

int LLVMFuzzerTestOneInput(const uint8_t *bytes, size_t n)
{
    static struct txn_body body;
    static struct txn packed;
    /* of its own length: what reads too far is seen */
    char *text = malloc(n > 0 ? n : 1);

    if (n > 0)
        memcpy(text, bytes, n);
    if (txn_body_read(span_make(text, n), &body) == V2_OK)
        check_again(&body.txn);
    else
        CP_ASSERT(body.cause.len > 0);
    txn_body_fini(&body);
    if (txn_unpack(COMMAND_TXN, span_make(text, n), &packed) ||
        txn_unpack(COMMAND_LARGE_TXN, span_make(text, n), &packed)) {
        check_again(&packed);
        txn_fini(&packed);
    }
    free(text);
    return 0;
}
