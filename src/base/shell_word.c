#include "base/shell_word.h"

#include "base/text_quote.h"

#include <ctype.h>

bool shell_word_is_plain(struct span word)
{
    for (size_t i = 0; i < word.len; i++) {
        unsigned char c = (unsigned char)word.ptr[i];

        if (c == '\0' || (c < 0x80 && !isalnum(c) && strchr("/._-+@:,=%", c) == NULL))
            return false;
    }
    return true;
}

void shell_quote(struct buf *out, struct span word)
{
    buf_char(out, '\'');
    for (size_t i = 0; i < word.len; i++)
        buf_span(out, word.ptr[i] == '\'' ? SPAN("'\\''") : span_make(word.ptr + i, 1));
    buf_char(out, '\'');
}

void shell_word(struct buf *out, struct span word)
{
    if (!text_can_be_shown(word))
        buf_lit(out, "(NAME)");
    else if (word.len > 0 && shell_word_is_plain(word))
        buf_span(out, word);
    else
        shell_quote(out, word);
}
