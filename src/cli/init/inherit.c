#include "cli/init/inherit.h"

#include "base/mem.h"
#include "cli/init/settings.h"

#include <ctype.h>

struct setting {
    struct span key, value; /* the value includes the indented lines and list items that follow */
};

/* Returns false at the end of the file. */
static bool next_setting(struct span *rest, struct setting *s)
{
    *s = (struct setting){0};
    while (rest->len > 0 && (s->key.len == 0 || strchr(" -#\n", rest->ptr[0]) != NULL)) {
        struct span line = span_cut(rest, '\n');

        if (line.len == 0 || line.ptr[0] == '#')
            continue;
        if (s->key.len > 0) {
            s->value.len = (size_t)(line.ptr + line.len - s->value.ptr);
        } else if (strchr(" -", line.ptr[0]) == NULL && span_contains(line, SPAN(":"))) {
            s->key = span_cut(&line, ':');
            s->value = span_make(s->key.ptr + s->key.len + 1, line.len);
        }
    }
    if (span_starts(s->value, SPAN(" ")))
        s->value = span_from(s->value, 1);
    return s->key.len > 0;
}

/* Returns the value, or nothing if the file lacks the key. */
static struct span value_of(const struct buf *yaml, struct span key)
{
    struct span rest = buf_as_span(yaml), value = SPAN("");

    for (struct setting s; next_setting(&rest, &s);)
        if (span_eq(s.key, key))
            value = s.value;
    return value;
}

/* Whether this member still has what init writes for the key. Each run gives another hash. */
static bool is_unedited(const struct sibling *other, struct span key)
{
    struct buf original = {0};

    if (span_eq(key, SPAN("auth-root-hash")))
        return value_of(&other->yaml, key).len > 0;
    settings_member(&original, other->member, "");
    settings_set_urls(&original, other->member);

    bool is_same = span_eq(value_of(&original, key), value_of(&other->yaml, key));

    buf_fini(&original);
    return is_same;
}

static bool has_word(struct span text, const char *word)
{
    size_t len = strlen(word);

    for (size_t at = 0; at + len <= text.len; at++)
        if (memcmp(text.ptr + at, word, len) == 0 &&
            (at == 0 || !isalnum((unsigned char)text.ptr[at - 1])) &&
            (at + len == text.len || !isalnum((unsigned char)text.ptr[at + len])))
            return true;
    return false;
}

/* Whether the other member's setting would be wrong for `m`, even if nobody has another value. */
static bool is_personal(const struct planned_member *m, const struct planned_member *other,
                        bool is_only_other, const struct setting *s)
{
    static const char *const keys[] = {"address", "client-urls", "peer-urls", "force-new-cluster"};

    for (size_t i = 0; i < CP_COUNT(keys); i++)
        if (span_contains(s->key, span_of(keys[i])))
            return true;
    if (is_only_other && (has_word(s->value, other->name) || has_word(s->value, other->at.host)))
        return true;
    return strcmp(m->at.host, other->at.host) == 0 &&
           (has_word(s->key, "dir") || has_word(s->key, "urls"));
}

static void add_name(struct buf *names, struct span key)
{
    for (struct span rest = buf_as_span(names); rest.len > 0; rest = span_from(rest, rest.len > 0))
        if (span_eq(span_cut(&rest, ','), key))
            return;
    buf_printf(names, "%s%.*s", names->len > 0 ? ", " : "", (int)key.len, key.ptr);
}

static void inherit(struct inheritance *result, struct buf *yaml, const struct planned_member *m,
                    const struct sibling *others, size_t n, struct span key)
{
    const struct setting first = {key, value_of(&others[0].yaml, key)};
    bool is_edited = false, is_shared = true;

    if (span_eq(key, SPAN("name")) || span_starts(key, SPAN("initial-cluster")))
        return;
    for (const struct sibling *other = others; other < others + n; other++) {
        is_edited = is_edited || !is_unedited(other, key);
        is_shared = is_shared && span_eq(value_of(&other->yaml, key), first.value) &&
                    !is_personal(m, other->member, n == 1, &first);
    }
    if (!is_edited)
        return;
    add_name(is_shared ? &result->taken : &result->differing, key);
    if (is_shared) {
        char *start = mem_printf("%.*s:", (int)key.len, key.ptr);
        struct buf value = {0};

        buf_span(&value, first.value);
        settings_set_line(yaml, start, &value);
        mem_free(start);
    }
}

struct inheritance inherit_settings(struct buf *yaml, const struct planned_member *m,
                                    const struct sibling *others, size_t n)
{
    struct inheritance result = {0};
    struct buf all = {0};

    /* The keys of the new file count too, because the others may all lack one. */
    buf_span(&all, buf_as_span(yaml));
    for (size_t i = 0; i < n; i++)
        buf_printf(&all, "\n%.*s", (int)others[i].yaml.len, others[i].yaml.ptr);

    struct span rest = buf_as_span(&all);

    for (struct setting s; n > 0 && next_setting(&rest, &s);)
        inherit(&result, yaml, m, others, n, s.key);
    buf_fini(&all);
    return result;
}
