/* Content as indented JSON. Values are strings and directories are objects. A directory with
 * exactly the names 0 to n is a list. Pure. */
#pragma once

#include "base/buf.h"
#include "cli/pull/content.h"

/* Appends the text with a line end. Fails if a value is not UTF-8. */
int nested_json_write(const struct content *top, struct buf *out, struct err *e) CP_MUST_CHECK;
