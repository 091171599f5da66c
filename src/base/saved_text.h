/* Text as editors and shells save it: with a byte order mark, as UTF-16, with CRLF. */
#pragma once

#include "base/buf.h"

#define BYTE_ORDER_MARK    SPAN("\xef\xbb\xbf")
#define SAVED_TEXT_DAMAGED "this is neither UTF-8 nor valid UTF-16; save it as UTF-8"

/* Judges by the byte order mark. */
bool saved_text_is_utf16(struct span text);
/* Converts UTF-16 to UTF-8 and drops a byte order mark. Line ends become LF, unless some already
 * are: then a CR may be data. Returns false for broken UTF-16. */
bool saved_text_clean(struct buf *text) CP_MUST_CHECK;

/* Finds line numbers in a text that is read from front to back. Begin with {text, 1}. */
struct line_counter {
    const char *at;
    uint32_t line;
};

uint32_t line_counter_move(struct line_counter *counter, const char *to);
