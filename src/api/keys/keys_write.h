/* A write to one key: from the request to a proposal, and from its event to the reply. */
#pragma once

#include "api/common/write.h"
#include "api/keys/keys_parse.h"

void keys_write(const struct api_call *call, const struct keys_request *k, struct api_result *out);
api_write_replier keys_write_reply;
