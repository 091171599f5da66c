/* history_reader: what a caller may see of the changes that the key history lists. */
#pragma once

#include "api/common/call.h"
#include "data/codec/render_past.h"

/* Starts with only `call` set. */
struct history_reader {
    const struct api_call *call;
    uint64_t judged_txn; /* the transaction whose message was judged last */
    bool shows_message;
};

/* A scope without limits that shows what the caller may see. It borrows READER. */
struct render_past_scope history_reader_scope(struct history_reader *reader);
/* Whether the history that the caller sees has a value at KEY itself, and not only below it. */
bool history_reader_meets_value(const struct api_call *call, struct span key);
