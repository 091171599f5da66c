#include "deliver/templates/jq.h"

#include <ctype.h>

/* Imports and definitions end with a semicolon, and an expression never does. */
bool jq_has_expression(struct span program)
{
    struct buf open = {0}; /* quotes and parentheses, which nest in "\(f("a"))" */
    char last = ';';

    while (program.len > 0) {
        char c = program.ptr[0];
        bool in_string = open.len > 0 && open.ptr[open.len - 1] == '"';

        program = span_from(program, 1);
        if (!in_string && c == '#') {
            (void)span_cut(&program, '\n');
            continue;
        }
        if (in_string && c == '\\' && program.len > 0) {
            if (program.ptr[0] == '(')
                buf_char(&open, '(');
            program = span_from(program, 1);
        } else if (open.len > 0 && c == (in_string ? '"' : ')')) {
            open.len--;
        } else if (!in_string && (c == '"' || c == '(')) {
            buf_char(&open, c);
        }
        if (!isspace((unsigned char)c))
            last = c;
    }
    buf_fini(&open);
    return last != ';';
}

static bool is_in_word(struct span text, size_t at)
{
    return at < text.len && (isalnum((unsigned char)text.ptr[at]) || text.ptr[at] == '_');
}

static bool has_word(struct span program, struct span word)
{
    for (size_t i = 0; i < program.len; i++) {
        if (span_starts(span_from(program, i), word) && !is_in_word(program, i + word.len))
            return true;
    }
    return false;
}

bool jq_has_import(struct span program)
{
    while (program.len > 0) {
        struct span line = span_trim_space(span_cut(&program, '\n'));

        if (line.len > 0 && line.ptr[0] != '#')
            return span_starts(line, SPAN("include ")) || span_starts(line, SPAN("import "));
    }
    return false;
}

bool jq_gets_file(struct span program)
{
    return has_word(program, SPAN("$file")) && !has_word(program, SPAN("$ARGS"));
}

bool jq_misses_file(struct span program)
{
    return has_word(program, SPAN("$file")) && !jq_gets_file(program);
}

uint32_t jq_find_null(struct span output)
{
    uint32_t line = 1;

    for (size_t i = 0; i < output.len; i++) {
        struct span rest = span_from(output, i);

        line += output.ptr[i] == '\n';
        if (span_starts(rest, SPAN("/dev/null")))
            i += strlen("/dev/");
        else if (span_starts(rest, SPAN("null")) && (i == 0 || !is_in_word(output, i - 1)) &&
                 !is_in_word(rest, strlen("null")))
            return line;
    }
    return 0;
}
