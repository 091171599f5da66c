/* jsonw: JSON text, byte for byte as Go's encoding/json writes it. */
#pragma once

#include "base/buf.h"

#include <stdbool.h>

/* A quoted string: < > & U+2028 U+2029 and controls escaped, each invalid UTF-8 byte as \ufffd. As
 * Go's encoding/json. */
void jsonw_str(struct buf *b, struct span s);
/* Takes about BYTES from the start of *REST, without splitting a character, and writes them as
 * jsonw_str does, but without quotes. */
void jsonw_str_part(struct buf *b, struct span *rest, size_t bytes);
/* The length of what jsonw_str writes. */
size_t jsonw_str_bytes(struct span s);
/* As jsonw_str, with escapes only where JSON asks for them. S is UTF-8. */
void jsonw_text(struct buf *b, struct span s);
/* The same without quotes, for any part of such a text. */
void jsonw_text_part(struct buf *b, struct span s);
bool jsonw_is_utf8(struct span s);
/* The number of bytes at the start of S that are ASCII, and need no escape in any JSON string. */
size_t jsonw_clean_bytes(struct span s);
/* Length of the valid UTF-8 sequence at P (its first byte is 0x80 or more), 0 when there is none.
 * As Go's utf8.DecodeRune: no overlong forms, no surrogates, nothing above U+10FFFF. */
size_t jsonw_wide_len(const unsigned char *p, size_t left);
/* Appends a character as UTF-8, without escapes. */
void jsonw_add_rune(struct buf *b, uint32_t rune);
/* A quoted RFC 3339 time in UTC, fraction trimmed of trailing zeros, "Z". */
void jsonw_time(struct buf *b, int64_t wall_ns);
/* The time alone, without quotes, with exactly DIGITS (0 to 9) digits of fraction. */
void jsonw_utc(struct buf *b, int64_t wall_ns, unsigned digits);
