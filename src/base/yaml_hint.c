#include "base/yaml_hint.h"

static struct span skip_spaces(struct span text)
{
    while (span_starts(text, SPAN(" ")))
        text = span_from(text, 1);
    return text;
}

/* Returns what follows the name, or the dash of a list, on that line. */
static struct span value_on_line(struct span text, size_t line_number)
{
    struct span line = SPAN("");

    for (size_t i = 0; i < line_number; i++)
        line = skip_spaces(span_cut(&text, '\n'));
    if (span_starts(line, SPAN("- ")))
        line = skip_spaces(span_from(line, 2));

    const char *colon = line.len > 0 ? memmem(line.ptr, line.len, ": ", 2) : NULL;

    return colon != NULL ? skip_spaces(span_from(line, (size_t)(colon - line.ptr) + 2)) : line;
}

static bool begins_with_any(struct span text, const char *characters)
{
    return text.len > 0 && text.ptr[0] != '\0' && strchr(characters, text.ptr[0]) != NULL;
}

/* Returns the first item of a list in [ ] that needs quotes, or else the whole value. */
static struct span find_suspect(struct span value)
{
    for (struct span rest = span_from(value, value.ptr[0] == '['); rest.len > 0;) {
        struct span item = skip_spaces(span_cut(&rest, ','));

        if (begins_with_any(item, "*&!|>%@`") ||
            (!begins_with_any(item, "\"'") && span_contains(item, SPAN("{"))))
            return item;
    }
    return value;
}

void yaml_hint_add(struct buf *out, struct span text, size_t line_number)
{
    struct span value = value_on_line(text, line_number);
    bool is_shell_test = span_contains(value, SPAN("] &&")) || span_contains(value, SPAN("] ||"));
    /* Quoted items before a comma may continue a list of the line above. */
    bool continues_list = begins_with_any(value, "\"'") && span_contains(value, SPAN(","));

    if ((begins_with_any(value, "[") || continues_list) && !is_shell_test)
        value = find_suspect(value);
    if (span_contains(text, SPAN("\n\t")))
        buf_lit(out, "; YAML is indented with spaces, not tabs");
    else if (span_contains(text, NO_BREAK_SPACE))
        buf_lit(out, "; the file has a no-break space, which is no space in YAML");
    else if (begins_with_any(value, "*&!|>%@`[{"))
        buf_printf(out, "; if a value is text that begins with %c, put it in quotes", value.ptr[0]);
    else if (begins_with_any(value, "\"'"))
        return;
    else if (span_contains(value, SPAN(": ")))
        buf_lit(out, "; if a value is text with a colon, put it in quotes");
    else if (span_contains(value, SPAN("{")))
        buf_lit(out, "; in [ ], a value with { needs quotes");
}
