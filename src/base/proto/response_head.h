/* Collects the header fields of a response from the lines that libcurl hands over. libcurl can look
 * fields up by itself only since 7.84. */
#pragma once

#include "base/buf.h"

#define RESPONSE_HEAD_BYTES_MAX ((size_t)300 << 10) /* as in newer versions of libcurl */

/* Adds a line with its line end. A status line starts a new head, as after "100 Continue".
 * Returns false if the head is too large. */
bool response_head_add(struct buf *head, struct span line) CP_MUST_CHECK;
/* Takes the next field from `rest`, which begins as the whole head. Returns false after the last
 * field. Trailers do not count. */
bool response_head_next(struct span *rest, struct span *name, struct span *value);
/* Returns the value of the first field of that name, or an empty span. */
struct span response_head_find(const struct buf *head, const char *name);
