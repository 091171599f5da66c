/* Takes content to its destination, without asking a server:
 *
 *     stage -> check with {} -> replace -> check in place -> reload
 */
#pragma once

#include "cli/common/session.h"
#include "cli/pull/delivery_settings.h"
#include "cli/pull/destination.h"

struct delivery {
    const struct delivery_settings *settings;
    struct destination destination;
    bool has_replaced; /* in the last round */
    /* Content that failed the check in place. Each new attempt shows it to the service for a
     * moment. */
    uint64_t refused_hash, refused_until_ms;
    struct err refusal;
};

/* `index` is that of `content`. The destination must be open. */
enum exit_status delivery_run(struct delivery *d, const struct content *content, uint64_t index,
                              struct err *e) CP_MUST_CHECK;
