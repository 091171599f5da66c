/* A document as indented JSON. Pure. */
#pragma once

#include "base/err.h"
#include "cli/document/document.h"

/* Appends the text with a line end. Fails if a value is not UTF-8. With `for_doubles`, a number
 * becomes a string if a program that reads it as a double would print it differently. */
int nested_json_write(const struct document_node *top, bool for_doubles, struct buf *out,
                      struct err *e) CP_MUST_CHECK;
