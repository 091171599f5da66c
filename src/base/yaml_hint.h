/* Advice for a syntax error in YAML. The words of libyaml say what its parser has expected, but
 * the usual mistake is text that lacks quotes, such as the pattern *.ocsp. */
#pragma once

#include "base/buf.h"

#define NO_BREAK_SPACE SPAN("\xc2\xa0")

/* Appends "; " and what to do about the error on that line, counted from 1. Appends nothing if the
 * text has none of the usual mistakes. */
void yaml_hint_add(struct buf *out, struct span text, size_t line_number);
