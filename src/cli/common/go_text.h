/* go_text: how Go writes and reads the values that show on a command line: %q and integers. Pure. */
#pragma once

#include "base/span.h"
#include "base/text_quote.h"

#include <stdbool.h>
#include <stdint.h>

enum text_number { TEXT_OK, TEXT_SYNTAX, TEXT_RANGE };

/* strconv.ParseInt(s, 0, 64): sign, 0x, 0o, 0b, leading 0 for octal; `_` between digits is not
 * taken. */
enum text_number text_int(const char *s, int64_t *out);
