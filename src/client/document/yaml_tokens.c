#include "client/document/yaml_tokens.h"

#include "base/mem.h"
#include "base/proto/limits.h"
#include "base/saved_text.h"

#include <yaml.h>

#define DIRECTIVES_MAX 64 /* the parser compares each %TAG with all others */
#define BLANKS         " \t\r\n"

/* Line ends in YAML 1.1, and ordinary text in 1.2. */
static const struct line_end {
    const char *bytes, *code;
    bool is_kept; /* libyaml leaves it in a value */
} line_ends[] = {
    {"\xc2\x85", "0085", false},
    {"\xe2\x80\xa8", "2028", true},
    {"\xe2\x80\xa9", "2029", true},
};

struct scan {
    struct document *out;
    struct line_counter lines;
    const char *at;
    size_t index; /* of `at`, in characters, as libyaml counts */
    size_t directives;
    yaml_token_type_t type_before;
    yaml_mark_t start_before, end_before;
};

/* In quotes, libyaml drops the blanks around a line end. Elsewhere it begins a new line. */
static bool is_harmless(const struct line_end *end, const char *at, bool is_quoted)
{
    char next = at[strlen(end->bytes)];

    if (!is_quoted)
        return end->is_kept && next == '\n';
    return end->is_kept && strchr(BLANKS "\\", at[-1]) == NULL && strchr(BLANKS, next) == NULL;
}

/* Moves on to `mark`, and checks the characters on the way. */
static bool check_up_to(struct scan *s, yaml_mark_t mark, bool is_quoted)
{
    for (; s->index < mark.index && *s->at != '\0'; s->index++) {
        for (const struct line_end *end = line_ends; end < line_ends + CP_COUNT(line_ends); end++) {
            if (strncmp(s->at, end->bytes, strlen(end->bytes)) != 0 ||
                is_harmless(end, s->at, is_quoted))
                continue;
            s->out->place.line = line_counter_move(&s->lines, s->at);
            return document_refuse(s->out,
                                   "the invisible character U+%s would be read as a line end; "
                                   "remove it, or write \\u%s in double quotes",
                                   end->code, end->code);
        }
        do
            s->at++;
        while ((*s->at & 0xc0) == 0x80);
    }
    return true;
}

static bool check_token(struct scan *s, const yaml_token_t *token)
{
    bool is_scalar = token->type == YAML_SCALAR_TOKEN;
    bool is_quoted = is_scalar && (token->data.scalar.style == YAML_SINGLE_QUOTED_SCALAR_STYLE ||
                                   token->data.scalar.style == YAML_DOUBLE_QUOTED_SCALAR_STYLE);
    /* A name without a ? before it has a token of no length. */
    bool touches = s->start_before.index < s->end_before.index &&
                   s->end_before.index == token->start_mark.index;

    if (!check_up_to(s, token->start_mark, false) || !check_up_to(s, token->end_mark, is_quoted))
        return false;
    s->out->place.line = (uint32_t)token->start_mark.line + 1;
    if (token->type == YAML_TAG_DIRECTIVE_TOKEN && ++s->directives > DIRECTIVES_MAX)
        return document_refuse(s->out, "more than %d %%TAG lines", DIRECTIVES_MAX);
    if (touches && s->type_before == YAML_KEY_TOKEN)
        return document_refuse(s->out, "inside [] or {}, text that begins with ? needs quotes");
    if (touches && s->type_before == YAML_ANCHOR_TOKEN && is_scalar)
        return document_refuse(s->out, "the name of an anchor can have only letters, digits, - "
                                       "and _; text that begins with & needs quotes");
    s->type_before = token->type;
    s->start_before = token->start_mark;
    s->end_before = token->end_mark;
    return true;
}

bool yaml_tokens_check(struct document *d, struct span text)
{
    struct scan s = {.out = d, .lines = {text.ptr, 1}, .at = text.ptr};
    yaml_parser_t parser;
    bool good = true;

    /* Most texts have none of the first bytes of what is refused, and save this pass. */
    if (strpbrk(text.ptr, "%?&\xc2\xe2") == NULL)
        return true;
    mem_require(yaml_parser_initialize(&parser) ? &parser : NULL);
    yaml_parser_set_input_string(&parser, (const unsigned char *)text.ptr, text.len);
    /* Deep brackets make the scanner slow, and the reader refuses them anyway. */
    while (good && parser.flow_level <= LIMIT_PATH_DEPTH + 1 &&
           s.type_before != YAML_STREAM_END_TOKEN && parser.error == YAML_NO_ERROR) {
        yaml_token_t token;

        good = yaml_parser_scan(&parser, &token) ? check_token(&s, &token)
                                                 : check_up_to(&s, parser.problem_mark, false);
        yaml_token_delete(&token);
    }
    yaml_parser_delete(&parser);
    return good;
}
