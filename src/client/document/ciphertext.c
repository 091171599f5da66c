#include "client/document/ciphertext.h"

#include "base/saved_text.h"

#include <ctype.h>

#define AGE_START  SPAN("age-encryption.org/v1\n") /* without armor */
#define SOPS_START SPAN("ENC[AES256_GCM,")

struct span ciphertext_skip_blank_lines(struct span text)
{
    if (span_starts(text, BYTE_ORDER_MARK))
        text = span_from(text, BYTE_ORDER_MARK.len);
    while (text.len > 0 && isspace((unsigned char)text.ptr[0]))
        text = span_from(text, 1);
    return text;
}

bool ciphertext_is_armored(struct span text)
{
    return span_starts(ciphertext_skip_blank_lines(text), CIPHERTEXT_ARMOR_LINE);
}

bool ciphertext_is_of_age(struct span text)
{
    return ciphertext_is_armored(text) || span_starts(text, AGE_START);
}

bool ciphertext_is_sops_value(struct span text)
{
    return span_starts(text, SOPS_START);
}

bool ciphertext_is_of_sops(struct span text)
{
    return span_contains(text, SOPS_START) && span_contains(text, SPAN(",type:"));
}

/* A text about sops leaves the tag of its example out, or writes dots for it. */
static bool has_sops_tag(struct span text)
{
    while (text.len > 0) {
        struct span field = span_cut(&text, ',');

        if (span_starts(field, SPAN("tag:")) && span_ends(field, SPAN("==")) &&
            span_starts(text, SPAN("type:")))
            return true;
    }
    return false;
}

/* Each file of sops has a value named mac. Without one, only a name may precede the value. */
static bool has_sops_layout(struct span text)
{
    for (const char *at = text.ptr, *end = text.ptr + text.len;
         (at = memmem(at, (size_t)(end - at), SOPS_START.ptr, SOPS_START.len)) != NULL; at++) {
        struct span before = span_trim_end(span_make(text.ptr, (size_t)(at - text.ptr)), " \"'");
        struct span name = span_trim_end(before, " \":=");

        if (before.len == 0 || (name.len < before.len &&
                                (span_ends(name, SPAN("mac")) || !span_contains(name, SPAN(" ")))))
            return true;
    }
    return false;
}

bool ciphertext_is_of_any(struct span text)
{
    return ciphertext_is_of_age(text) ||
           (ciphertext_is_of_sops(text) && has_sops_tag(text) && has_sops_layout(text));
}
