/* The lines of .gitignore, beside a twin that follows gitignore(5) word by word. It must not matter
 * which editor has saved them. */
#include "base/saved_text.h"
#include "checkout.h"
#include "deliver/checkout/gitignore.h"
#include "fuzz.h"

/* Like git, it drops one CR, all after a NUL, and the blanks at the end that are not quoted. */
static struct span rule_of(struct span line)
{
    size_t end = 0;

    line.len -= span_ends(line, SPAN("\r"));
    line = span_cut(&line, '\0');
    for (size_t i = 0; i < line.len; i++) {
        if (line.ptr[i] == '\\' && i + 1 < line.len)
            end = ++i + 1;
        else if (line.ptr[i] != ' ')
            end = i + 1;
    }
    return span_make(line.ptr, end);
}

static bool rule_matches(struct span rule, struct span path, bool is_dir)
{
    SCOPED(buf) pattern = {0};
    bool needs_dir = span_ends(rule, SPAN("/"));

    rule.len -= needs_dir;
    if (rule.len == 0 || span_ends(rule, SPAN("/")) || (needs_dir && !is_dir))
        return false;
    if (!span_contains(rule, SPAN("/")))
        buf_lit(&pattern, "**/");
    for (size_t i = rule.ptr[0] == '/'; i < rule.len; i++) {
        if (rule.ptr[i] != '*' || !span_ends(buf_as_span(&pattern), SPAN("**")))
            buf_char(&pattern, rule.ptr[i]);
    }
    return checkout_matches(buf_as_span(&pattern), path);
}

static bool apply(struct span text, struct span path, bool is_dir, bool is_ignored)
{
    while (text.len > 0) {
        struct span rule = rule_of(span_cut(&text, '\n'));
        bool is_exception = span_starts(rule, SPAN("!"));

        if (!span_starts(rule, SPAN("#")) &&
            rule_matches(span_from(rule, is_exception), path, is_dir))
            is_ignored = !is_exception;
    }
    return is_ignored;
}

/* Returns 1 if the path is ignored, 0 if it is not, and -1 if a file that concerns it is damaged.
 */
static int ask_twin(const struct checkout_input *in, const char *path, bool is_dir)
{
    SCOPED(buf) top = {0}, inner = {0};
    bool is_ignored = false;

    buf_span(&top, in->top);
    buf_span(&inner, span_starts(span_of(path), SPAN("d/")) ? in->inner : SPAN(""));
    if (!saved_text_clean(&top) || !saved_text_clean(&inner))
        return -1;
    for (size_t end = 1; !is_ignored && end <= strlen(path); end++) {
        const struct span part = span_make(path, end);
        bool part_is_dir = is_dir || path[end] == '/';

        if (path[end] != '/' && path[end] != '\0')
            continue;
        is_ignored = apply(buf_as_span(&top), part, part_is_dir, false);
        if (span_starts(part, SPAN("d/")))
            is_ignored = apply(buf_as_span(&inner), span_from(part, 2), part_is_dir, is_ignored);
    }
    return is_ignored;
}

static void check(const struct checkout_input *in, const char *path, bool is_dir)
{
    struct err e;
    bool is_named;
    int rc = gitignore_names(checkout_path(path), is_dir, &is_named, &e);

    CP_ASSERT((rc != 0 ? -1 : is_named) == ask_twin(in, path, is_dir));
}

int LLVMFuzzerTestOneInput(const uint8_t *bytes, size_t n)
{
    const struct checkout_input in = checkout_read_input(span_make(bytes, n));

    for (enum editor editor = 0; editor < EDITOR_COUNT; editor++) {
        checkout_save(".gitignore", in.top, editor);
        checkout_save("d/.gitignore", in.inner, editor);
        check(&in, in.path, false);
        if (editor == EDITOR_NONE) {
            check(&in, in.path, true);
            check(&in, "d/d/a", false);
        }
    }
    return 0;
}
