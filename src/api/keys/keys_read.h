/* keys_read: the answer to a GET or HEAD of /v2/keys. keys_parse has made a path and a scope of the
 * request; here the path becomes a node of the pinned version, and the scope decides what of it is
 * rendered:
 *
 *   a file                 its JSON, or with raw its value
 *   a directory, or keys   a listing: one walk (render_get), as JSON or with raw as lines */
#pragma once

#include "api/common/call.h"
#include "api/keys/keys_parse.h"

void keys_read(const struct api_call *call, const struct keys_request *k, struct api_result *out);
