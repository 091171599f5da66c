/* A document as indented JSON. Pure. */
#pragma once

#include "base/err.h"
#include "deliver/document/document.h"

/* Whether a program that reads the number as a double prints it as it is written. 1.10 and 2.0 do
 * not survive that. */
bool nested_json_survives_double(struct span number);
/* Appends the text with a line end. Fails if a value is not UTF-8. With `for_doubles`, a number
 * that would not survive becomes a string. */
int nested_json_write(const struct document_node *top, bool for_doubles, struct buf *out,
                      struct err *e) CP_MUST_CHECK;
