/* .copsemodes, beside a twin that tries each line on each file, as copse-modes(7) describes it.
 * Both refuse the same line, or give the same modes. It must not matter which editor has saved
 * them. */
#include "base/proto/key_mode.h"
#include "base/saved_text.h"
#include "checkout.h"
#include "client/tree/path_pattern.h"
#include "deliver/checkout/declared_modes.h"
#include "fuzz.h"

#include <stdlib.h>

#define INPUT_MAX_BYTES 8192 /* too few for more than DECLARED_MODES_LINES_MAX patterns */

enum verdict { ACCEPTED, UNREADABLE, CLOSES_NOTHING };

struct outcome {
    enum verdict verdict;
    uint32_t line; /* that cannot be read */
    unsigned mode;
    bool has_default;
};

struct rule {
    struct span pattern;
    unsigned mode;
    bool is_inner;
};

struct twin {
    struct rule rules[INPUT_MAX_BYTES / 4];
    size_t count;
};

static bool read_word(struct span word, unsigned *mode)
{
    static const char *const words[] = {"600", "640", "644", "604", "700", "750", "755", "705"};

    for (size_t i = 0; i < CP_COUNT(words); i++) {
        if (span_eq(span_from(word, span_starts(word, SPAN("0"))), span_of(words[i])))
            *mode = key_mode_of_file((unsigned)strtoul(words[i], NULL, 8));
    }
    return *mode != 0 || span_eq(word, SPAN("default"));
}

static bool read_line(struct twin *t, struct span line, bool is_inner)
{
    struct rule rule = {.is_inner = is_inner};
    size_t blank = 0;

    for (size_t i = line.len; i > 0; i--) {
        struct span rest = span_from(line, i - 1);

        if (span_starts(rest, SPAN(" #")) || span_starts(rest, SPAN("\t#")))
            line.len = i - 1;
    }
    line = span_starts(line, SPAN("#")) ? SPAN("") : span_trim(line, " \t\r");
    if (line.len == 0)
        return true;
    for (size_t i = 0; i < line.len; i++)
        blank = line.ptr[i] == ' ' || line.ptr[i] == '\t' ? i : blank;
    rule.pattern = span_trim_end(span_make(line.ptr, blank), " \t\r/");
    if (rule.pattern.len == 0 || span_contains(line, SPAN("\0")) ||
        rule.pattern.len + (line.ptr[0] == '/') > PATH_PATTERN_MAX_BYTES ||
        !read_word(span_from(line, blank + 1), &rule.mode))
        return false;
    t->rules[t->count++] = rule;
    return true;
}

static bool read_file(struct twin *t, struct buf *text, bool is_inner, uint32_t *line)
{
    *line = 0;
    if (!saved_text_clean(text))
        return false;
    for (struct span rest = buf_as_span(text); rest.len > 0;) {
        ++*line;
        if (!read_line(t, span_cut(&rest, '\n'), is_inner))
            return false;
    }
    return true;
}

/* The table knows no UTF-8, and cuts a pattern at each slash, also one that is quoted. */
static bool suits_table(struct span pattern, struct span path)
{
    for (size_t i = 0; i < path.len; i++) {
        if ((unsigned char)path.ptr[i] >= 0x80)
            return false;
    }
    return !span_contains(pattern, SPAN("[")) && !span_contains(pattern, SPAN("\\"));
}

static bool rule_matches(const struct rule *rule, struct span path)
{
    SCOPED(buf) pattern = {0};

    if (rule->is_inner && !span_starts(path, SPAN("d/")))
        return false;
    path = span_from(path, rule->is_inner ? 2 : 0);
    buf_span(&pattern, rule->pattern.ptr[0] == '/' ? SPAN(".") : SPAN(""));
    buf_span(&pattern, rule->pattern);

    struct span given = buf_as_span(&pattern);

    if (!suits_table(given, path))
        return path_pattern_match(given, path) != PATH_MATCH_NONE;

    SCOPED(buf) whole = {0};

    buf_span(&whole, span_contains(given, SPAN("/")) ? SPAN("") : SPAN("**/"));
    buf_span(&whole, span_from(given, span_starts(given, SPAN("./")) ? 2 : 0));

    bool matches = checkout_matches(buf_as_span(&whole), path);

    buf_lit(&whole, "/**");
    matches = matches || checkout_matches(buf_as_span(&whole), path);
    CP_ASSERT(matches || !declared_modes_is_general(given));
    return matches;
}

static struct outcome look_up(const struct twin *t, const char *path)
{
    struct outcome out = {0};

    for (size_t i = 0; i < t->count; i++) {
        if (!rule_matches(&t->rules[i], span_of(path)))
            continue;
        out.has_default = t->rules[i].mode == 0;
        out.mode = out.has_default ? out.mode : t->rules[i].mode;
    }
    return out;
}

static struct outcome ask_twin(const struct checkout_input *in)
{
    static struct twin t;
    SCOPED(buf) top = {0}, inner = {0};
    const char *closed[CP_COUNT(checkout_files) + 1];
    size_t count = 0;
    uint32_t line;

    t.count = 0;
    buf_span(&top, in->top);
    buf_span(&inner, in->inner);
    if (!read_file(&t, &inner, true, &line)) /* the nearest file is read first */
        return (struct outcome){UNREADABLE, .line = line};
    t.count = 0;
    if (!read_file(&t, &top, false, &line))
        return (struct outcome){UNREADABLE, .line = line};
    buf_clear(&inner);
    buf_span(&inner, in->inner);
    CP_ASSERT(read_file(&t, &inner, true, &line));
    for (size_t i = 0; i < CP_COUNT(closed); i++) {
        const char *path = i < CP_COUNT(checkout_files) ? checkout_files[i] : in->path;

        if ((look_up(&t, path).mode & KEY_CLOSED_TO_OTHERS) != 0)
            closed[count++] = path;
    }

    struct outcome out = look_up(&t, in->path);

    for (size_t i = 0; i < t.count; i++) {
        bool is_idle = (t.rules[i].mode & KEY_CLOSED_TO_OTHERS) != 0;

        for (size_t k = 0; is_idle && k < count; k++)
            is_idle = !rule_matches(&t.rules[i], span_of(closed[k]));
        out.verdict = is_idle ? CLOSES_NOTHING : out.verdict;
    }
    return out;
}

static struct outcome ask_copse(const char *path)
{
    struct document d = {0};
    struct declared_modes m = {.document = &d, .umask = 077};
    struct declared_mode found;
    struct outcome out = {0};

    if (declared_modes_find(&m, checkout_path("d/a"), &found) &&
        declared_modes_find(&m, checkout_path(path), &found)) {
        out.mode = found.mode;
        out.has_default = found.explained != 0;
        out.verdict = declared_modes_check(&m) ? ACCEPTED : CLOSES_NOTHING;
    } else {
        out = (struct outcome){UNREADABLE, .line = d.place.line};
    }
    CP_ASSERT((out.verdict == ACCEPTED) == (d.error.len == 0));
    CP_ASSERT(!span_has_control(buf_as_span(&d.error)));
    declared_modes_fini(&m);
    document_fini(&d);
    return out;
}

int LLVMFuzzerTestOneInput(const uint8_t *bytes, size_t n)
{
    if (n > INPUT_MAX_BYTES)
        return 0;

    const struct checkout_input in = checkout_read_input(span_make(bytes, n));
    const struct outcome expected = ask_twin(&in);

    for (enum editor editor = 0; editor < EDITOR_COUNT; editor++) {
        checkout_save(DECLARED_MODES_FILE, in.top, editor);
        checkout_save("d/" DECLARED_MODES_FILE, in.inner, editor);

        const struct outcome got = ask_copse(in.path);

        CP_ASSERT(got.verdict == expected.verdict && got.mode == expected.mode);
        CP_ASSERT(got.has_default == expected.has_default);
        CP_ASSERT(got.line == expected.line || editor == EDITOR_BLANK_LINES);
    }
    return 0;
}
